import assert from 'node:assert/strict'
import { SERVICE, serve } from '../../setups/rpc.js'
import { openWorkflows } from '../../setups/sql.js'
import { IN_GATE } from '../members.js'

const FLOW = 'id signal step transaction call all continueWith sleep waitFor clearDeadline'

const resultOf = async (run) => (await openWorkflows()).resultOf(run)

export const rows = {
  flow: {
    covers: ['workflow Workflows.define(run)(flow)'],
    members: FLOW,
    run: (take) => resultOf((flow) => take(flow).step('take', () => 1)),
  },
  'scheduled job': {
    covers: ['workflow Workflows.schedule(job)(flow)'],
    members: FLOW,
    run: async (take) =>
      (await openWorkflows()).workflows.schedule('report', '* * * * * *', (flow) => void take(flow)),
  },
  step: {
    covers: ['workflow Flow.step(action)(call)'],
    members: 'metadata signal progress lastProgress',
    gate: IN_GATE,
    async run(take) {
      const { dial, newClient } = await serve({ run: () => 1 })
      const stock = dial()
      const action = (call) => stock.with({ ...take(call), timeoutMs: 30_000 }).run()
      await resultOf((flow) => flow.step('take', action, { retry: { attempts: 1 } }))
      assert.equal(
        await resultOf((flow) => flow.step('take', (call) => newClient().invoke(SERVICE, 'run', [], call))),
        1,
      )
      assert.throws(() => stock.with({ progress() {} }), { code: 'OPTION_UNKNOWN' })
    },
  },
  compensate: {
    covers: ['workflow StepOptions.compensate(call)'],
    members: 'metadata signal',
    run: (take) =>
      assert.rejects(
        resultOf(async (flow) => {
          await flow.step('take', () => 1, { compensate: (_, call) => take(call) })
          throw new Error('declined')
        }),
        /declined/,
      ),
  },
}
