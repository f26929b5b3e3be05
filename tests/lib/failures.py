"""What failed, in short, once more at the end of a runner's output: a log that was cut in the middle still says which test failed and why.
count_junit.py reads these lines and puts them at the end of a whole run."""
import os
import reprlib
import traceback

MARK = 'FAILED   '
KNOWN = 'KNOWN    '  # a failure that tests/known-failures.toml expects
INDENT = ' ' * len(MARK)
LINES = 40  # of one failure
WIDTH = 240
VALUES = 12  # variables in the summary of one failure
RUNNERS = ('harness.py', 'run.py', 'roots.py')  # their frames only call the test, or compare
_failures, _known = [], []
_repr = reprlib.Repr()
_repr.maxstring = _repr.maxother = 2000
_repr.maxlist = _repr.maxtuple = _repr.maxset = _repr.maxdict = 50


def headline(error):
    """The first line of what an exception says, and the line of the test that it left."""
    kind, said = type(error).__name__, str(error).strip()
    text = said.splitlines()[0] if said else kind
    if said and not isinstance(error, AssertionError):
        text = '%s: %s' % (kind, text)
    frames = traceback.extract_tb(error.__traceback__)
    ours = [f for f in frames if os.path.basename(f.filename).startswith('test_')] or frames
    return '%s (%s:%d)' % (text, os.path.basename(ours[-1].filename), ours[-1].lineno) if ours else text


def details(error, limit=LINES + 1):
    """The other lines of what it says."""
    return [line[:WIDTH] for line in str(error).strip().splitlines()[1:limit + 1]]


def test_frames(error):
    """The frames of the tests and their helpers that an exception has left, outermost first."""
    tests = os.path.dirname(os.path.dirname(os.path.abspath(__file__))) + os.sep
    for frame, _ in traceback.walk_tb(error.__traceback__):
        path = os.path.abspath(frame.f_code.co_filename)
        name = os.path.basename(path)
        if name.startswith('test_') or path.startswith(tests) and name not in RUNNERS:
            yield frame


def variables(frame):
    """`name = value` for each local variable whose value says more than an address."""
    return ['%s = %s' % (name, _repr.repr(value)[:2 * _repr.maxother]) for name, value in frame.f_locals.items()
            if name.isidentifier() and not callable(value) and type(value).__repr__ is not object.__repr__]


def values(error):
    """For the summary: the last variables of the frame that the headline names."""
    frames = [f for f in test_frames(error) if os.path.basename(f.f_code.co_filename).startswith('test_')]
    return variables(frames[-1])[-VALUES:] if frames else []


def explain(error):
    """The traceback, and the variables of the test and its helpers."""
    text = ''.join(traceback.format_exception(error))
    for frame in test_frames(error):
        if lines := variables(frame):
            text += '--- variables of %s (%s)\n' % (frame.f_code.co_name, os.path.basename(frame.f_code.co_filename))
            text += ''.join('    %s\n' % line for line in lines)
    return text


def remember(name, head, lines=()):
    lines = [line for line in lines if line.strip()]
    if len(lines) > LINES:
        lines[LINES:] = ['... and more, above']
    _failures.append([name + ': ' + head, *lines])


def remember_known(name, head):
    _known.append(name + ': ' + head)


def report():
    for head in _known:
        print(KNOWN + head[:WIDTH])
    for head, *lines in _failures:
        print(MARK + head[:WIDTH])
        for line in lines:
            print(INDENT + line[:WIDTH].rstrip())
