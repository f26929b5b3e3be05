"""What a scrub tells all users, in the status."""
import json

from harness import eq, test
from test_scrub import Scene, flip, scrub


@test
def it_names_no_file_and_gives_no_advice_for_a_start(t):
    s = Scene(t)
    data = s.put('secret', 300)
    s.d.sync(checkpoint=True)
    flip(s.file(), data)
    damage = scrub(s.d, 'repaired')['damage']
    eq('(name not shown): its content is damaged' in damage, True, damage)
    flip(s.file())
    scrub(s.d, 'repaired')
    s.leave_in_log()
    flip(s.file('-oplog'), s.logged)
    scrub(s.d, 'repaired')
    status = json.dumps(s.d.status()['scrub'])
    eq([word for word in ('secret', 'changed', 'guide/') if word in status], [], status)
