import { forEach } from '../../cell.js'
import { openWorkflows, SQL_SERVERS } from '../../setups/sql.js'
import { BINARY, carrier, keyed } from '../kinds.js'

const PLACES = ['Workflow.start(input)', 'Flow.call(input)', 'Flow.all(inputs)', 'WorkflowRuns.signal(value)']

export const rows = forEach(SQL_SERVERS, (engine) => ({
  [`input, signal, step, children and result on ${engine}`]: carrier(
    PLACES.map((id) => `workflow ${id}`),
    BINARY,
    async () => {
      const { workflows, start } = await openWorkflows(engine)
      const child = workflows.define('echo', async (_flow, input) => input)
      return async (value) => {
        const runs = await start(async (flow) => {
          const signalled = await flow.waitFor('go')
          const called = await flow.call('one', child, await flow.step('copy', () => signalled))
          return (await flow.all('all', child, [called]))[0].result
        }, value)
        await runs.signal('one', 'go', (await runs.status('one')).input)
        return runs.result('one')
      }
    },
    { needs: [engine] },
  ),
  [`id of a run on ${engine}`]: keyed(
    async () => {
      let count = 0
      const runs = (await openWorkflows(engine)).workflows.define('count', (flow) =>
        flow.step('add', () => ++count),
      )
      return async (id) => count < (await runs.start(id).then(() => runs.result(id)))
    },
    { needs: [engine] },
  ),
  [`key of a signal on ${engine}`]: keyed(
    async () => {
      const runs = await (await openWorkflows(engine)).start((flow) => flow.waitFor('end'))
      const count = async () => (await runs.status('one')).signals.length
      return async (key) => (await count()) < (await runs.signal('one', 'item', 1, { key }).then(count))
    },
    { needs: [engine] },
  ),
}))
