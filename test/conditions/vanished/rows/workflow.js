import assert from 'node:assert/strict'
import { closing } from '../../cell.js'
import { ALL_CLIENTS } from '../clients.js'
import { eventually, firstStart, onEngines, PAYMENT, TIMEOUT_MS, warningOf } from '../scenario.js'

const INSERT = /insert into \S*fenbu_workflow/
const UPDATE = /update \S*fenbu_workflow/
/** Unlike a claim, a write changes the record. */
const WRITE = /update \S*fenbu_workflow set .*record =/
const nothing = async () => {}

async function open({ client, openLeaseClient }, options) {
  const { openWorkflows } = await import('fenbu/workflow')
  const leaseClient = options?.concurrency === 0 ? undefined : await openLeaseClient()
  return closing(await openWorkflows(client, { leaseMs: TIMEOUT_MS, leaseClient, ...options }))
}

function unrelatedRuns(workflows) {
  const other = workflows.define('other', nothing)
  return (id) => other.start(id).then(() => other.result(id))
}

/**
 * The worker of a run vanishes. `parent` and `child` get a function that arms the network in the lost process.
 * `idleMs` is given if it vanishes in a function of the application.
 */
const worker =
  ({ statement, parent = nothing, child = nothing, idleMs, payments = 0 }) =>
  async (scenario) => {
    const define = (workflows, arm) => {
      const part = workflows.define('part', async () => void child(arm))
      return workflows.define('order', async (flow) => void (await parent(flow, arm, { part, scenario })))
    }
    const healthy = await open(scenario.healthy)
    const lost = await open(scenario.lost)
    await healthy.handle('order').start('lost')
    await scenario.vanish(statement, () => define(lost, (...where) => scenario.network.arm(...where)))

    const order = define(healthy, () => {})
    return {
      unrelated: unrelatedRuns(healthy),
      takeOver: () => order.result('lost'),
      idleMs,
      isUnlimited: idleMs !== undefined && scenario.lacksIdleLimit,
      report: async () => (await order.status('lost')).operations[0]?.failures > 0,
      async verify() {
        await lost.close()
        assert.equal(await scenario.paymentsOf(1), payments)
      },
    }
  }

const transaction = (at, idleMs) =>
  worker({
    idleMs,
    payments: 1,
    parent(flow, arm, { scenario }) {
      arm(PAYMENT, at)
      return flow.transaction('pay', (tx) => scenario.healthy.pay(tx, 1), { timeoutMs: TIMEOUT_MS })
    },
  })

/** The worker vanishes in the first such statement of `operation`. */
const during = (statement, operation) =>
  worker({
    parent(flow, arm, { part }) {
      arm(statement)
      return operation(flow, part)
    },
  })

/** A process without a worker vanishes in `call`, when the run is in the state `from`. */
const caller = (statement, from, call) => async (scenario) => {
  const healthy = await open(scenario.healthy)
  let isBroken = from === 'failed'
  const check = () => assert(!isBroken)
  const order = healthy.define('order', async (flow) => {
    await flow.step('check', check, { retry: { attempts: 1 } })
    if (from === 'waiting') await flow.waitFor('paid')
  })
  const stateOf = async () => (await order.status('lost'))?.state
  if (from) await order.start('lost')
  await eventually(`run that is ${from}`, async () => (await stateOf()) === from)
  isBroken = false

  const lost = (await open(scenario.lost, { concurrency: 0 })).handle('order')
  await scenario.vanish(statement, () => call(lost))
  return {
    unrelated: unrelatedRuns(healthy),
    async takeOver() {
      if ((await stateOf()) === from) await call(order)
      assert.match(await stateOf(), /completed|cancelled/)
    },
  }
}

export const rows = onEngines({
  'first start': { covers: ['workflow openWorkflows'], run: firstStart(open) },
  claim: {
    covers: ['workflow Workflows.define'],
    run: worker({ statement: UPDATE }),
  },
  'result of a step': {
    covers: ['workflow Flow.step'],
    run: worker({ parent: (flow, arm) => flow.step('ship', () => arm(WRITE)) }),
  },
  renewal: {
    run: worker({
      parent: (flow, arm, { scenario }) =>
        flow.step('ship', () => {
          arm(WRITE)
          return eventually('cut', () => scenario.network.cut)
        }),
    }),
  },
  sleep: { covers: ['workflow Flow.sleep'], run: during(WRITE, (flow) => flow.sleep('pause', 1_000)) },
  'function of flow.transaction': {
    covers: ['workflow Flow.transaction'],
    clients: ALL_CLIENTS,
    run: transaction('reply', 2 * TIMEOUT_MS),
  },

  // A known defect: these three have a limit on every client, after which Kysely can crash and postgres-js hang.
  'commit of flow.transaction': { needsErrorListeners: true, run: transaction('commit') },
  'start of a child': {
    covers: ['workflow Flow.call'],
    clients: ALL_CLIENTS.filter((name) => name !== 'drizzlePostgresJs'),
    needsErrorListeners: true,
    run: during(INSERT, (flow, part) => flow.call('pack', part)),
  },
  'end of a child': {
    needsErrorListeners: true,
    run: worker({
      parent: (flow, _arm, { part }) => flow.call('pack', part),
      child: (arm) => arm(WRITE),
    }),
  },

  start: {
    covers: ['workflow Workflow.start'],
    run: caller(INSERT, undefined, (order) => order.start('lost')),
  },
  signal: {
    covers: [
      'workflow WorkflowRuns.signal',
      'workflow Flow.waitFor',
      'workflow WorkflowOf.signal',
      'workflow FlowOf.waitFor',
    ],
    run: caller(WRITE, 'waiting', (order) => order.signal('lost', 'paid', 1, { key: 'once' })),
  },
  cancel: {
    covers: ['workflow WorkflowRuns.cancel'],
    run: caller(WRITE, 'waiting', (order) => order.cancel('lost')),
  },
  restart: {
    covers: ['workflow WorkflowRuns.restart'],
    run: caller(WRITE, 'failed', (order) => order.restart('lost')),
  },
  'locking read': { run: caller(/locked_stamp/, 'waiting', (order) => order.cancel('lost')) },

  'start in a transaction of the application': {
    async run(scenario) {
      const healthy = await open(scenario.healthy)
      const lost = await open(scenario.lost, { concurrency: 0 })
      const start = ({ transaction }, workflows) =>
        transaction((tx) => workflows.handle('order').start('lost', 1, { tx }))

      await scenario.vanish(INSERT, () => start(scenario.lost, lost))
      return {
        unrelated: unrelatedRuns(healthy),
        takeOver: () => start(scenario.healthy, healthy),
        isUnlimited: true,
        report: warningOf('FenbuLockWait'),
      }
    },
  },

  tick: {
    covers: ['workflow Workflows.schedule'],
    clients: ALL_CLIENTS,
    async run(scenario) {
      const healthy = await open(scenario.healthy)
      const lost = await open(scenario.lost)
      await scenario.vanish(INSERT, () => lost.schedule('lost', '*/2 * * * * *', nothing))

      // A known defect of MariaDB delays the schedule with the preceding name, so that one has the workaround.
      const [{ version }] = await scenario.query('select version() as version')
      const overlapOf = (name) => (name === 'ahead' && version.includes('MariaDB') ? 'allow' : 'skip')
      const twoTicks = (name) => {
        let ticks = 0
        healthy.schedule(name, '*/2 * * * * *', () => void ticks++, { overlap: overlapOf(name) })
        return () => eventually(`second tick of ${name}`, () => ticks >= 2)
      }
      return { takeOver: twoTicks('lost'), unrelated: (name) => twoTicks(name)() }
    },
  },

  trigger: {
    covers: ['workflow ScheduledJob.trigger'],
    async run(scenario) {
      const healthy = await open(scenario.healthy)
      const lost = await open(scenario.lost, { concurrency: 0 })
      const jobOf = (workflows) => workflows.schedule('report', '0 0 29 2 *', nothing, { catchUpMs: 0 })
      await scenario.vanish(INSERT, () => jobOf(lost).trigger())

      const job = jobOf(healthy)
      return { unrelated: unrelatedRuns(healthy), takeOver: async () => job.result(await job.trigger()) }
    },
  },

  sweep: {
    async run(scenario) {
      const earlier = await open(scenario.healthy)
      await unrelatedRuns(earlier)('lost')
      await earlier.close()
      await scenario.query('update fenbu_workflow set due_ms = 1')

      await scenario.vanish(/delete .*fenbu_workflow/, () => open(scenario.lost))
      return {
        unrelated: unrelatedRuns(await open(scenario.healthy)),
        isUnlimited: scenario.lacksIdleLimit,
      }
    },
  },
})
