"""A daemon's memory levels off under mixed work and faults, and a small leak would be noticed."""
from harness import at_least, group_options, test
from memory_soak import GROWTH_PER_ROUND_MAX, PROGRAMS, WITH_TAKEOVER, assert_level, soak_of

group_options(__name__, tier='nightly', seconds=1200)


@test(timeout=1800, programs=PROGRAMS)
def memory_levels_off(c):
    soak = soak_of(c)
    assert_level(c, soak.run(WITH_TAKEOVER * 3))
    at_least(soak.catch_ups('difference'), 5, 'catch-ups by difference')
    at_least(soak.catch_ups('its log'), 5, 'catch-ups by log')


@test(timeout=1800, programs=PROGRAMS)
def a_planted_leak_is_caught(c):
    samples = soak_of(c).run(WITH_TAKEOVER * 2, leak_bytes=2 * GROWTH_PER_ROUND_MAX)
    try:
        assert_level(c, samples)
    except AssertionError as e:
        assert 'bytes kept per round' in str(e), e
    else:
        raise AssertionError('the leak was not noticed')
