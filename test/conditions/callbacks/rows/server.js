import { once } from 'node:events'
import { createBackup, startEmbedded, startServer } from 'fenbu/server'
import { openDiskLog } from 'fenbu/storage'
import { closing, given, uniqueName } from '../../cell.js'
import { listener, uncaught } from '../kinds.js'

const start = async (options, hooks) =>
  closing(await startServer({ data: uniqueName(), port: 0, ...options }, hooks))

export const rows = {
  onStarting: listener(
    ['server startServer(start).onStarting'],
    'onStarting',
    (onStarting) => async () => void (await start({}, { onStarting })),
  ),
  onDeath: uncaught(['server FenbuServer.onDeath(listener)'], (fn) => async () => {
    const server = await start()
    server.onDeath(fn)
    // The protected method that a failure of the disk calls.
    server.die(new Error('the disk has failed'))
  }),
  'onDeath of an embedded server': uncaught(['server EmbeddedServer.onDeath(listener)'], (fn) => async () => {
    const [[thread], server] = await Promise.all([
      once(process, 'worker'),
      startEmbedded({ data: uniqueName(), port: 0 }),
    ])
    closing(server).onDeath(fn)
    thread.emit('error', new Error('out of memory'))
  }),
  onProblem: listener(
    ['server ClusterOptions.onProblem'],
    'onProblem',
    (fn) => async () => {
      // The other members never start.
      const stop = new AbortController()
      const onProblem = () => setImmediate(() => stop.abort()) && fn()
      const cluster = { members: given.ports.map((port) => `127.0.0.1:${port}`), onProblem }
      return start({ port: given.ports[0], cluster }, { signal: stop.signal }).catch(({ name }) => name)
    },
    { needs: ['ports'], conditions: ['throws', 'rejects'] },
  ),
  onProgress: listener(
    ['server ProgressOptions.onProgress'],
    'onProgress',
    async (onProgress) => {
      const secret = 's'.repeat(32)
      const { port } = await start({ adminSecret: secret })
      return async () =>
        void (await createBackup(uniqueName(), {
          servers: [`127.0.0.1:${port}`],
          credentials: { secret },
          onProgress,
        }))
    },
    { throwFails: true },
  ),
  'callback of a write to a log': listener(
    ['server LogStream.write(end)'],
    'callback of a write',
    (fn) => async () => {
      const stream = closing(await openDiskLog(uniqueName())).log.stream('audit')
      const records = [Buffer.from('paid')]
      stream.write({ records }, fn)
      // The first may share the batch of that write.
      await stream.append(records).then(() => stream.append(records))
    },
    { throwFails: true, says: /check the callback/ },
  ),
}
