import { sql } from 'kysely'
import { openPool, openWorkflows, SQL_SERVERS } from '../../setups/sql.js'
import { ABORTS, blockingWork, onEach, optionsOf, TIMEOUT_MS } from '../setups.js'

const ONCE = { timeoutMs: TIMEOUT_MS, retry: { attempts: 1, exhausted: 'fail' } }

export const rows = {
  result: {
    covers: optionsOf('workflow ResultOptions'),
    codes: ['WORKFLOW_TIMEOUT'],
    async open() {
      const { run, blocked, unblock } = blockingWork()
      const runs = await (await openWorkflows()).start((flow) => flow.step('work', run))
      return {
        call: (options) => runs.result('one', options),
        blocked,
        unblock,
        isLeft: () => runs.result('one'),
      }
    },
  },
  watch: {
    covers: ['workflow WatchOptions.signal'],
    conditions: ABORTS,
    async open() {
      const { run, blocked, unblock } = blockingWork()
      const runs = await (await openWorkflows()).start((flow) => flow.step('work', run))
      async function call({ signal }) {
        for await (const _ of runs.watch('one', { signal }));
      }
      return { call, blocked, unblock, isLeft: () => runs.result('one') }
    },
  },
  'scheduled job': {
    covers: ['workflow ScheduleOptions.timeoutMs'],
    conditions: ['timeout'],
    codes: ['WORKFLOW_TIMEOUT'],
    async open() {
      const { run, blocked, unblock } = blockingWork()
      const { workflows } = await openWorkflows()
      const job = workflows.schedule('report', '0 0 29 2 *', run, { timeoutMs: TIMEOUT_MS })
      return { call: async () => job.result(await job.trigger()), blocked, unblock }
    },
  },
  ...onEach(SQL_SERVERS, 'flow.transaction', {
    covers: ['workflow AttemptOptions.timeoutMs'],
    conditions: ['timeout'],
    codes: ['WORKFLOW_TIMEOUT'],
    async open({ name }) {
      const { run, blocked, unblock } = blockingWork()
      const { resultOf } = await openWorkflows(this.engine)
      const pool = await openPool(this.engine)
      await pool.query(`create table ${name} (id integer primary key)`)
      const insert = `insert into ${name} values (1)`
      return {
        call: () =>
          resultOf((flow) => flow.transaction('work', (tx) => sql.raw(insert).execute(tx).then(run), ONCE)),
        blocked,
        // The same key can be inserted only after the rollback.
        unblock: () => pool.query(insert).then(() => unblock()),
      }
    },
  }),
}
