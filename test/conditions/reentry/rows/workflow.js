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

export const rows = {
  ...fromCallbacks(callbacks, { transaction: { refusal: /was called inside flow.transaction/ } }),
  ...fromClosing(handles),
  ...forEach(Object.entries(PLACES), ([place, run]) => ({
    [`a ${place} that uses its worker`]: owned({
      needs: ['postgres'],
      calls: place === 'transaction' ? [] : ['startAnother', 'cancel'],
      drains: ['workflows.close'],
      async open(callback, drainTimeoutMs) {
        const { workflows } = await openWorkflows('postgres')
        const runs = workflows.define(uniqueName(), (flow) => run(flow, callback))
        return {
          workflows: { close: () => workflows.close({ drainTimeoutMs }) },
          startAnother: () => runs.start('two'),
          cancel: () => runs.cancel('one'),
          trigger: () => runs.start('one'),
        }
      },
    }),
  })),
}
