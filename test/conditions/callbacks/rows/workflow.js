import { forEach, uniqueName, until } from '../../cell.js'
import { openWorkflows } from '../../setups/sql.js'
import { abortListener, awaited, decline, retried } from '../kinds.js'

const ONCE = { retry: { attempts: 1 } }

const running = (run) => async (fn) => {
  const { resultOf } = await openWorkflows()
  return () => resultOf((flow) => run(flow, fn))
}

export const rows = {
  function: awaited(
    ['workflow Workflows.define(run)'],
    running((_flow, fn) => fn()),
    { gate: ['throws an object whose getters throw'] },
  ),
  ...forEach(
    [
      ['step', 'action', 'StepOptions'],
      ['transaction', 'work', 'FlowTransactionOptions'],
    ],
    ([kind, parameter, options]) => ({
      [kind]: awaited(
        [`workflow Flow.${kind}(${parameter})`],
        running((flow, fn) => flow[kind]('take', fn, ONCE)),
      ),
      [`compensate of a ${kind}`]: retried([`workflow ${options}.compensate`], async (fn) => {
        const use = await running((flow, compensate) =>
          flow[kind]('take', () => 1, { compensate }).then(decline),
        )(fn)
        return () => use().catch(({ message }) => message)
      }),
    }),
  ),
  onAbort: retried(['workflow DefineOptions.onAbort'], async (onAbort) => {
    const { workflows } = await openWorkflows()
    const runs = workflows.define(uniqueName(), decline, { onAbort })
    return async () => {
      const id = uniqueName()
      await runs.start(id)
      return runs.result(id).catch(({ message }) => message)
    }
  }),
  'key of perKey': retried(
    ['workflow PerKeyOptions.key'],
    async (key) => {
      const { workflows } = await openWorkflows()
      const runs = workflows.define(uniqueName(), () => {}, { perKey: { key, limit: 1 } })
      return async () => {
        const id = uniqueName()
        await runs.start(id)
        return runs.result(id)
      }
    },
    { good: () => 'acme' },
  ),
  'scheduled job': {
    covers: ['workflow Workflows.schedule(job)'],
    effect: 'none',
    async open(fn) {
      const { workflows } = await openWorkflows()
      workflows.schedule('report', '* * * * * *', fn)
      return () => {}
    },
  },
  ...forEach([false, true], (interruptible) => ({
    [`listener of the signal of a step with interruptible ${interruptible}`]: abortListener(
      async (listen) => {
        const { start } = await openWorkflows()
        await start((flow) =>
          flow.step('take', ({ signal }) => listen(signal), { ...ONCE, timeoutMs: 20, interruptible }),
        )
      },
    ),
  })),
  'listener of flow.signal': abortListener(async (listen) => {
    const { workflows, start } = await openWorkflows()
    let aborted
    await start(({ signal }) => {
      aborted = listen(signal)
      return aborted
    })
    await until('start', () => aborted !== undefined)
    await workflows.close()
  }),
}
