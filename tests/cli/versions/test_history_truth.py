"""`coterie show` gives what a file had, or refuses. The shared checks meet these cases only
by chance."""
from harness import eq, test
from history_queries import now


def check_answer(d, path, at, content):
    done = d.coterie('show', path, '--at', at, check=False)
    is_refused = done.returncode != 0 and 'did not exist at that time' not in done.stderr
    if not is_refused:
        eq(done.stdout or done.stderr, content, 'what the history says')


@test
def a_position_that_the_tree_has_lost_gets_no_other_content(t):
    d = t.daemon(options=['--log-size', '1M'])
    path, log = d.mnt / 'file', d.db.with_name('tree.db-oplog')
    path.write_text('old')
    d.sync()
    flushed = log.read_bytes()
    path.write_text('lost')
    at = now(d)
    d.kill()
    log.write_bytes(flushed)  # as after a power cut
    d.start()
    eq(path.read_text(), 'old')
    (d.mnt / 'other').write_text('later')
    check_answer(d, path, at, 'lost')


@test
def the_end_of_an_epoch_is_known_without_versions_around_it(t):
    d = t.daemon(options=['--log-size', '1M'])
    d.coterie('set', 'history_exclude=*.log')
    path, log = d.mnt / 'file', d.db.with_name('tree.db-oplog')
    path.write_text('old')
    (d.mnt / 'busy.log').write_text('leaves no version')
    kept = now(d)
    d.sync()
    flushed = log.read_bytes()
    path.write_text('lost')
    lost = now(d)
    d.kill()
    log.write_bytes(flushed)
    d.start()
    for number in range(10):
        (d.mnt / 'busy.log').write_text(str(number))
    path.write_text('new')
    for end in None, d.kill, d.stop:  # in memory, from the log, from the database
        if end:
            end()
            d.start()
        eq(d.coterie('show', path, '--at', kept).stdout, 'old')
        refusal = d.coterie('show', path, '--at', lost, check=False).stderr
        eq(f'position {lost} does not exist' in refusal, True, refusal)


@test
def a_temporary_file_whose_save_was_pruned_is_not_denied(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=4')  # too few for thinning, which uses the clock
    temporary, path = d.mnt / 'tmp', d.mnt / 'file'
    for number in range(20):
        path.write_text(str(number))
    temporary.write_text('saved')
    at = now(d)
    temporary.rename(path)
    (d.mnt / 'directory').mkdir()
    temporary.write_text('a later use of the name, which has versions of its own')
    temporary.rename(d.mnt / 'directory/file')
    for number in range(50):
        path.write_text(str(number))
    d.sync(checkpoint=True)
    check_answer(d, temporary, at, 'saved')


@test
def a_name_is_denied_only_where_no_pruned_save_can_have_used_it(t):
    d = t.daemon()
    d.coterie('set', 'history_versions_max=4')
    temporary, path = d.mnt / 'tmp', d.mnt / 'file'
    path.write_text('first')
    temporary.write_text('saved')
    in_use = now(d)
    temporary.rename(path)
    for number in range(10):
        path.write_text(str(number))
    free = now(d)
    path.write_text('last')
    d.sync(checkpoint=True)
    temporary.write_text('the name gets versions only after the pruning')
    check_answer(d, temporary, in_use, 'saved')
    refusal = d.coterie('show', temporary, '--at', free, check=False).stderr
    eq('did not exist at that time' in refusal, True, refusal)
