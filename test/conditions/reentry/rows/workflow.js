import { rows as callbacks } from '../../callbacks/rows/workflow.js'
import { forEach, uniqueName } from '../../cell.js'
import { rows as handles } from '../../closing/rows/workflow.js'
import { openWorkflows } from '../../setups/sql.js'
import { fromCallbacks, fromClosing } from '../borrowed.js'
import { owned } from '../owners.js'

const PLACES = {
  function: (_flow, callback) => callback(),
  step: (flow, callback) => flow.step('take', callback),
  transaction: (flow, callback) => flow.transaction('take', callback),
}

const IN_TRANSACTION = { refusal: /was called inside flow.transaction/ }

export const rows = {
  ...fromCallbacks(callbacks, { transaction: IN_TRANSACTION, onAbort: IN_TRANSACTION }),
  ...fromClosing(handles),
  ...forEach(Object.entries(PLACES), ([place, run]) => ({
    [`a ${place} that uses its worker`]: owned({
      needs: ['postgres'],
      calls: place === 'transaction' ? [] : ['startAnother', 'cancel'],
      drains: ['workflows.close'],
      async open(callback, drainTimeoutMs) {
        const { workflows } = await openWorkflows('postgres')
        let hasReturned = false
        const runs = workflows.define(uniqueName(), async (flow) => {
          await run(flow, callback)
          hasReturned = true
        })
        // A cancellation that the callback does not await races with the end of the run.
        const unlessOvertaken = (error) => {
          if (!hasReturned || error.code !== 'WORKFLOW_TOO_LATE') throw error
        }
        return {
          workflows: { close: () => workflows.close({ drainTimeoutMs }) },
          startAnother: () => runs.start('two'),
          cancel: () => runs.cancel('one').catch(unlessOvertaken),
          trigger: () => runs.start('one'),
        }
      },
    }),
  })),
}
