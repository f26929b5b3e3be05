"""What cron jobs, CI jobs, playbooks and deploy users call every day."""
import comparer

comparer.add_tests(__name__)
