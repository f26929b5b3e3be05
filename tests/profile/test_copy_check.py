"""The shared check of config.db catches a stale or bad file that it is given instead."""
import copy_check
from checked_apart import finds_only, report_of
from copies import copy, files, put, serves
from harness import eq, test
from hosts import Host


def with_other_file(t, spoil, path='user.cfg', stops=False):
    """The check reads spoil(a copy), where the copy lacks the last change of `path`."""
    copy_check.DATABASE = '/run/other.db'
    copy_check.DUE_SECONDS = 0.5  # the file will not change

    def scenario():
        host = Host(t.dir)
        host.start()
        host.write(path, 'old')
        host.coterie('sync', '--checkpoint')
        host.path(copy_check.DATABASE).write_bytes(spoil(copy(host)))
        host.coterie('restart')
        host.write(path, 'new')
        if stops:
            host.stop()
    return report_of(scenario)


@test
def a_stale_copy_is_caught(t):
    for stops in False, True:
        finds_only(with_other_file(t, bytes, stops=stops), copy_check.STALE)


@test
def a_copy_that_stays_bad_is_caught(t):
    finds_only(with_other_file(t, lambda data: data[:9000]), copy_check.REFUSED)


@test
def a_lazy_path_may_lag(t):
    report = with_other_file(t, bytes, 'ha/manager_status')
    eq((report.problems, '1 copies' in report.summary), ([], True), report)


@test
def a_copy_that_the_check_accepts_restores_the_tree(t):
    hosts = []

    def scenario():
        hosts.append(Host(t.dir))
        hosts[0].start()
        hosts[0].coterie('restart')
        hosts[0].write('user.cfg', 'users')
    eq(report_of(scenario).problems, [])
    host, other = hosts[0], Host(t.dir, 2)
    put(other, copy(host))
    serves(other, files(host))
