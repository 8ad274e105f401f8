import { setTimeout as sleep } from 'node:timers/promises'
import { openWorkflows } from 'fenbu/workflow'
import { uniqueName } from '../../cell.js'
import { SQL_SERVERS } from '../../setups/sql.js'
import { applicationPool, NAME, onEach } from '../setups.js'

export const rows = onEach(SQL_SERVERS, 'a running step', {
  covers: ['workflow Workflows.close'],
  waitsMs: 2_000,
  async open(url) {
    const workflows = await openWorkflows(await applicationPool(url), { drainTimeoutMs: 2_000 })
    let onRunning
    const running = new Promise((resolve) => {
      onRunning = resolve
    })
    const runs = workflows.define(NAME, (flow) => flow.step('wait', () => sleep(1_000, onRunning())))
    return { handle: workflows, use: () => Promise.all([runs.start(uniqueName()), running]) }
  },
})
