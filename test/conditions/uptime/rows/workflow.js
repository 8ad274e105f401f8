import assert from 'node:assert/strict'
import { defineWorkflow } from 'fenbu/workflow'
import { z } from 'zod'
import { forEach } from '../../cell.js'
import { openWorkflows, SQL_SERVERS } from '../../setups/sql.js'
import { onEach } from '../engines.js'
import { decline, declined, ignore, members } from '../setups.js'

export const rows = {
  ...forEach(SQL_SERVERS, (engine) =>
    onEach([engine], 'runs', {
      covers: [
        'workflow Workflow.start',
        ...members('workflow WorkflowRuns', 'signal result'),
        ...members('workflow Flow', 'waitFor transaction'),
      ],
      // A run stays for `retentionMs`.
      keeps: { engineObjects: [1, 1] },
      async open() {
        const { workflows } = await openWorkflows(engine)
        const runs = workflows.define('order', async (flow) => {
          await flow.transaction(`store-${flow.id}`, ignore)
          return flow.waitFor('paid')
        })
        async function run(id, signal) {
          await runs.start(id)
          await runs.signal(id, 'paid', id)
          assert.equal(await runs.result(id, { signal }), id)
        }
        return { run, metrics: () => workflows.metrics() }
      },
    }),
  ),
  'children, continuations and cancellations': {
    covers: [
      ...members('workflow Flow', 'all call continueWith sleep'),
      'workflow FlowOf.continueWith',
      'workflow WorkflowRuns.cancel',
    ],
    needs: ['postgres'],
    async open() {
      const { workflows } = await openWorkflows('postgres')
      const child = workflows.define('child', async () => {})
      const runs = workflows.define('parent', async (flow, input) => {
        if (input === 'sleep') return flow.sleep('long', 3_600_000)
        if (input === 'last') return flow.all('all', child, [1])
        await flow.call('one', child, 1)
        return flow.continueWith('last')
      })
      async function run(id) {
        await runs.start(`${id}b`, 'sleep')
        await runs.start(id, 'first')
        await runs.result(id)
        await runs.cancel(`${id}b`)
        await assert.rejects(runs.result(`${id}b`), { code: 'WORKFLOW_CANCELLED' })
      }
      return { run }
    },
  },
  'runs with a new key, which are parked and throttled': {
    covers: ['workflow Workflow.startAll'],
    needs: ['postgres'],
    async open() {
      const { workflows } = await openWorkflows('postgres')
      const runs = workflows.define('sync', ignore, {
        perKey: { key: (key) => key, limit: 1 },
        perSecond: 10_000,
      })
      async function run(key) {
        const ids = [`${key}a`, `${key}b`]
        await runs.startAll(ids.map((id) => [id, key]))
        await Promise.all(ids.map((id) => runs.result(id)))
      }
      return { run }
    },
  },
  'delayed runs with a contract and a priority, which are watched, listed and counted': {
    covers: [
      'workflow FlowOf.waitFor',
      'workflow WorkflowOf.signal',
      ...members('workflow WorkflowRuns', 'counts list watch'),
    ],
    needs: ['postgres'],
    async open() {
      const { workflows } = await openWorkflows('postgres')
      const runs = workflows.define(defineWorkflow('order', { signals: { paid: z.string() } }), (flow) =>
        flow.waitFor('paid'),
      )
      async function run(id, signal) {
        await runs.start(id, undefined, { delayMs: 1, priority: 1 })
        await runs.watch(id, { signal }).next()
        for await (const _ of runs.watch(id, { signal })) await runs.signal(id, 'paid', id)
        await Promise.all([runs.list({ limit: 1 }), runs.counts()])
      }
      return { run }
    },
  },
  'runs that clear their deadline': {
    covers: ['workflow Flow.clearDeadline'],
    needs: ['postgres'],
    async open() {
      const { workflows } = await openWorkflows('postgres')
      const runs = workflows.define('order', (flow) => flow.clearDeadline())
      const deadline = new Date(Date.now() + 86_400_000)
      return { run: (id) => runs.start(id, undefined, { deadline }).then(() => runs.result(id)) }
    },
  },
  'interruptible steps with a listener': {
    covers: ['workflow Flow.step'],
    needs: ['postgres'],
    async open() {
      const { workflows } = await openWorkflows('postgres')
      const action = (call) => call.signal.addEventListener('abort', () => call, { once: true })
      const runs = workflows.define('order', (flow) => flow.step('pay', action, { interruptible: true }))
      return { run: (id) => runs.start(id).then(() => runs.result(id)) }
    },
  },
  'ticks that fail and are restarted': {
    covers: [
      'workflow ScheduledJob.trigger',
      'workflow WorkflowRuns.restart',
      'workflow ActionCall.progress',
    ],
    needs: ['postgres'],
    async open() {
      const { workflows } = await openWorkflows('postgres')
      const restarted = new Set()
      async function report(flow) {
        await flow.step('count', (call) => call.progress(1))
        if (!restarted.delete(flow.id)) await decline()
      }
      const job = workflows.schedule('report', '0 0 29 2 *', report, { overlap: 'allow' })

      async function run() {
        const id = await job.trigger()
        await declined(job.result(id))
        restarted.add(id)
        await job.restart(id)
        await job.result(id)
      }
      return { run, metrics: () => workflows.metrics() }
    },
  },
}
