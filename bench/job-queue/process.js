// A process of one job queue. The parent uses it either to store jobs or to execute them.
import { clockMs, idsOf } from './jobs.js'
import { SYSTEMS } from './systems.js'

const { system, url, directory } = JSON.parse(process.argv[2])
const queue = await SYSTEMS[system].open(url, directory)
let log
let stopWorker

const requests = {
  async store(jobs) {
    const ids = idsOf(jobs)
    const calledMs = clockMs()
    await queue.store(ids)
    return { calledMs, ms: clockMs() - calledMs }
  },
  async work() {
    log = { ids: [], timesMs: [] }
    stopWorker = await queue.work(({ id }) => {
      log.ids.push(id)
      log.timesMs.push(clockMs())
    })
    return {}
  },
  count: () => log.ids.length,
  async stop() {
    await stopWorker()
    return log
  },
}

process.on('message', async ({ type, jobs }) => process.send(await requests[type](jobs)))
process.once('disconnect', () => process.exit())
process.send('ready')
