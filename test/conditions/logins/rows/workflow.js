import { openWorkflows } from 'fenbu/workflow'
import { closing, uniqueName } from '../../cell.js'
import { onEngines } from '../accounts.js'
import { poolAt } from '../pools.js'

export const rows = onEngines('a start', ['postgres', 'mysql'], {
  covers: ['workflow openWorkflows'],
  failsOnly: true,
  async open(url) {
    const workflows = closing(await openWorkflows(await poolAt(url)))
    const job = workflows.define('job', async () => {})
    return { use: () => job.start(uniqueName()), problem: () => workflows.problems }
  },
})
