"""What released versions stored opens whole. tests/data/released/README.md describes the files."""
from functools import partial

import released_backups as backups
import released_databases as databases
import released_history as history
import released_level_4 as level_4
import released_segments as segments
import released_services as services
from harness import eq
from registry import group_options, test, test_release
from released_files import DATA
from releases import LAST

group_options(__name__, labels=['asan-nightly'])

CHECKS = {
    '0.1.0': [databases.after_a_clean_stop,
              databases.after_a_kill,
              databases.from_a_backup],
    '0.2.0': [databases.a_database_keeps_its_rules_and_history,
              backups.a_backup_of_format_2_is_restored,
              backups.a_repository_and_its_stream_are_restored],
    '0.3.0': [databases.a_database_keeps_its_history_and_its_unfinished_revert,
              databases.a_history_begun_by_0_2_0_is_whole,
              databases.an_interrupted_repair_is_finished,
              databases.a_member_keeps_its_name_and_its_conflicts,
              databases.a_database_that_went_to_a_later_release_and_back_opens,
              backups.a_backup_and_a_dump_are_restored,
              partial(backups.repositories_and_a_stream_are_restored, in_repo=3, in_mixed=1),
              backups.a_repository_names_its_trees_and_gives_a_database],
    '0.4.0': [databases.a_database_keeps_its_history,
              databases.a_database_and_its_log_stay_paired,
              databases.a_history_begun_by_earlier_releases_is_whole,
              databases.an_incomplete_file_stays_marked,
              databases.a_member_keeps_its_estimates_and_its_lock_holders,
              backups.a_backup_and_a_dump_are_restored,
              partial(backups.repositories_and_a_stream_are_restored, in_repo=2, in_mixed=2),
              services.an_interrupted_installation_is_taken_back,
              services.the_record_of_a_target_shows_and_discards_local_changes,
              services.rollouts_go_on_from_their_records],
    '0.5.0': [databases.a_database_keeps_its_history,
              databases.contents_that_are_only_in_the_log_are_kept,
              databases.an_incomplete_file_stays_marked,
              databases.a_member_knows_which_conflicts_were_changed_later,
              backups.a_backup_and_a_dump_are_restored,
              partial(backups.repositories_and_a_stream_are_restored, in_repo=2),
              services.interrupted_turns_are_taken_back,
              services.a_record_with_a_base_shows_and_discards_local_changes,
              services.merging_rollouts_go_on_from_their_records,
              services.an_encrypted_report_is_read],
    '0.6.0': [databases.a_database_keeps_its_history,
              level_4.a_database_keeps_its_authors_gaps_and_quiet_rules,
              level_4.positions_and_tokens_of_13_digits_go_on,
              level_4.the_step_to_level_4_is_replayed,
              level_4.lazy_changes_come_from_the_run_directory,
              level_4.conflict_records_keep_their_login_users,
              level_4.restored_databases_keep_login_users_and_quiet_rules,
              partial(backups.a_backup_and_a_dump_are_restored, level=4),
              partial(backups.repositories_and_a_stream_are_restored, in_repo=3),
              services.a_node_remembers_exclusions_acls_and_former_targets],
    # tests/profile/test_released.py has the files of the pmxcfs profile.
    '0.7.0': [level_4.a_history_keeps_more_versions_than_its_limit,
              backups.a_backup_and_a_repository_are_restored],
    '0.8.0': [history.a_full_history_keeps_its_spared_edits,
              history.a_history_that_0_7_0_has_continued_is_counted_again,
              history.an_interrupted_count_of_the_history_is_finished,
              history.a_skew_after_the_last_checkpoint_is_kept,
              backups.a_backup_and_a_repository_are_restored],
    # tests/cluster/restarts/test_stored_clusters.py has the stopped clusters.
    '0.9.0': [databases.a_database_keeps_its_history_and_its_conflicts,
              partial(backups.a_backup_and_a_repository_are_restored, files='db-files',
                      settings='level4-settings')],
    # test_stored_clusters.py has the stopped pair, and tests/profile the profile.
    '0.10.0': [segments.a_database_keeps_its_segments_and_handed_over_directories,
               segments.a_forgotten_path_is_erased_at_the_start,
               segments.restored_databases_grant_higher_tokens,
               segments.the_backup_of_a_discarded_tree_is_restored,
               backups.each_backup_of_a_repository_is_restored],
}

for version, checks in CHECKS.items():
    for check in checks:
        test_release(__name__, version, check)


@test(needs_fuse=False)
def every_release_has_its_row(t):
    eq(set(CHECKS), {path.name for path in DATA.iterdir() if path.is_dir()} | {LAST})
