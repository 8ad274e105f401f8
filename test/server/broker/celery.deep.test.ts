import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { condaPrefix } from '../../interop/conda.ts'
import { startRealRabbitMq } from '../../interop/real-rabbitmq.ts'
import { startEmbeddedBroker } from './embedded-broker.ts'

const PROGRAM = join(import.meta.dirname, '../../interop/celery/program.py')

it.each([
  ['fenbu', () => startEmbeddedBroker({ mq: { strict: true } })],
  ['RabbitMQ 4', () => startRealRabbitMq(false, 'conda')],
])(
  'Celery 5.5 runs every retry of the tasks in a quorum queue on %s',
  async (_name, start) => {
    const python = join(condaPrefix('celery'), 'bin/python')
    const broker = await start()
    onTestFinished(() => broker.stop())

    const { stdout } = await promisify(execFile)(python, [PROGRAM, String(broker.port)])

    // A retry has waited in two queues, and the counts of the previous retry are gone.
    const expected = [0, 1, 2].flatMap((task) =>
      [0, 1, 2, 3].map(
        (retry) => `task ${task}, retry ${retry}, x-death counts [${retry > 0 ? '1, 1' : ''}]`,
      ),
    )
    expect(stdout.trim().split('\n')).toEqual(expected)
  },
  600_000,
)
