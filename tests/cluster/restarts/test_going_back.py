"""A cluster is upgraded from the real programs of each release, and goes back to them."""
import releases
from registry import test_release
from round_trips import go_back, go_back_after_the_step_to_level_4, go_forward_back_and_forward
from upgrades import hand_mounts_over

TOKEN_MS = 3000

for version in releases.since('0.3.0'):  # test_rolling_upgrade.py has the older ones
    test_release(__name__, version, go_back, timeout=400)
    test_release(__name__, version, go_forward_back_and_forward, timeout=400)
    test_release(__name__, version, hand_mounts_over, timeout=600)
for version in releases.since('0.6.0'):
    test_release(__name__, version, go_back_after_the_step_to_level_4, timeout=400)
