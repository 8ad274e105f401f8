"""Runs a Celery worker on a quorum queue, and tasks that it retries with a countdown. Usage: program.py PORT

With a quorum queue, Celery delays a task in the broker: it passes through TTL queues, one for each binary digit of the countdown.
A retry is published with the headers that the task arrived with, including the broker's x-death.
"""
import queue
import sys

from celery import Celery
from celery.contrib.testing.worker import start_worker
from kombu import Exchange, Queue

TASKS = 3
RETRIES = 3
# Two binary digits, so that each retry passes through the same two queues.
COUNTDOWN_SECONDS = 3.5
WAIT_SECONDS = 60

app = Celery('program', broker=f'amqp://guest:guest@127.0.0.1:{sys.argv[1]}//')
app.conf.update(
    task_queues=[Queue('jobs', Exchange('jobs', type='topic'), 'jobs', queue_arguments={'x-queue-type': 'quorum'})],
    task_default_queue='jobs',
    task_default_exchange='jobs',
    task_default_exchange_type='topic',
    task_default_routing_key='jobs',
    task_acks_late=True,
    broker_transport_options={'confirm_publish': True},
)
runs = queue.Queue()


@app.task(bind=True, max_retries=RETRIES)
def flaky(self, number):
    deaths = (self.request.headers or {}).get('x-death', [])
    runs.put((number, self.request.retries, [death['count'] for death in deaths]))
    if self.request.retries < RETRIES:
        raise self.retry(countdown=COUNTDOWN_SECONDS)


with start_worker(app, perform_ping_check=False, shutdown_timeout=WAIT_SECONDS):
    for number in range(TASKS):
        flaky.delay(number)
    seen = sorted(runs.get(timeout=WAIT_SECONDS) for _ in range(TASKS * (RETRIES + 1)))

for number, retries, counts in seen:
    print(f'task {number}, retry {retries}, x-death counts {counts}')
