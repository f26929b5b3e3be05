"""A state takeover frees the tree and empties the name cache, which could hide a leak in them."""
from harness import group_options, test
from memory_soak import PROGRAMS, WITHOUT_TAKEOVER, Soak, assert_level

group_options(__name__, tier='nightly', seconds=900)

NAMES_TO_FILL_CACHE = 50000  # of 250 bytes; see DENTRIES_BYTES_MAX


@test(timeout=1800, programs=PROGRAMS)
def memory_levels_off(c):
    soak = Soak(c)
    (c.mnt(1) / 'empty').mkdir()
    for i in range(NAMES_TO_FILL_CACHE):  # the work would take a day for that
        (c.mnt(1) / 'empty' / f'{i:0250}').exists()
    soak.warm_up(WITHOUT_TAKEOVER * 2)
    assert_level(c, soak.run(WITHOUT_TAKEOVER * 3))
    c.notes.append(f"catch-ups by difference: {soak.catch_ups('difference')}")
