"""A cluster is upgraded from the real programs of version 0.3.0, and goes back to them."""
from harness import group_options, test
from round_trips import go_back, go_forward_back_and_forward
from upgrades import hand_mounts_over

group_options(__name__, seconds=60)

TOKEN_MS = 3000


@test(timeout=400)
def a_new_cluster_can_go_back(c):
    go_back(c, '0.3.0')


@test(timeout=400)
def forward_back_and_forward_keeps_history_and_repository(c):
    go_forward_back_and_forward(c, '0.3.0')


@test(timeout=600)
def it_hands_its_mounts_over(c):
    hand_mounts_over(c, '0.3.0')
