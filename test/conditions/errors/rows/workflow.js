import { forEach, reportOf, until } from '../../cell.js'
import { openWorkflows, SQL_SERVERS } from '../../setups/sql.js'
import { askConsole, fenbu } from '../../setups/tools.js'

const charging =
  (action, exhausted = 'fail') =>
  (flow) =>
    flow.step('charge', action, { retry: { attempts: 1, exhausted } })

/** Waits until the run has failed or is stuck. */
async function ended(run, engine) {
  const opened = await openWorkflows(engine)
  const runs = await opened.start(run)
  await until('failure', async () => ['failed', 'stuck'].includes((await runs.status('one')).state))
  return { ...opened, runs, status: await runs.status('one') }
}

export const rows = {
  'problem of a stuck run': {
    covers: ['workflow RunStatus.problem'],
    read: async (fail) => (await ended(charging(fail, 'stuck'))).status.problem,
  },
  'problem of a stuck run in a list': {
    covers: ['workflow RunSummary.problem'],
    read: async (fail) => (await (await ended(charging(fail, 'stuck'))).runs.list()).runs[0].problem,
  },
  'problem of a TypeError in the function': {
    async read(fail) {
      const run = () => fail().catch((cause) => Promise.reject(new TypeError('no answer', { cause })))
      return (await ended(run)).status.problem
    },
  },
  problems: {
    covers: ['workflow Workflows.problems'],
    async read(fail) {
      const { workflows } = await ended(charging(fail, 'stuck'))
      return until('problem', () => workflows.problems[0])
    },
  },
  'status of a failed run': {
    conditions: ['a cause', 'six causes', 'an AggregateError', 'an AggregateError as a cause'],
    gate: ['six causes'],
    read: async (fail) => (await ended(charging(fail))).status.error,
  },
  'log workflow.failed': { read: (fail) => ended(charging(fail)).then(() => reportOf('workflow.failed')) },
  ...forEach(SQL_SERVERS, (engine) => ({
    [`fenbu workflow show on ${engine}`]: {
      needs: [engine],
      read: async (fail) =>
        fenbu('workflow', 'show', 'one', '--url', (await ended(charging(fail), engine)).url),
    },
  })),
  console: {
    read: async (fail) => askConsole(['--workflows', (await ended(charging(fail))).url], 'views/run?id=one'),
  },
  replay: {
    isPrivate: true,
    // A replay has always got the first cause.
    conditions: ['six causes', 'an AggregateError as a cause'],
    gate: ['six causes'],
    async read(fail) {
      const { workflows, resultOf } = await openWorkflows()
      const child = workflows.define('child', charging(fail))
      const fieldsOf = (error) => ({ ...error, message: error.message })
      return resultOf(async (flow) => [
        await charging(fail)(flow).catch(fieldsOf),
        await flow.call('one', child, 1).catch(fieldsOf),
        await flow.all('all', child, [1]),
      ])
    },
  },
}
