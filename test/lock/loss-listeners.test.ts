import { execFile } from 'node:child_process'
import { expect, it } from 'vitest'

const LISTEN = {
  lock: `(await app.lock('a')).signal.addEventListener('abort', stop)`,
  lockAll: `(await app.locks.lockAll(['a', 'b'])).signal.addEventListener('abort', stop)`,
  lead: `await new Promise((elected) => app.locks.lead('job', ({ signal }) => {
    elected(signal.addEventListener('abort', stop))
    return new Promise(() => {})
  }))`,
  onState: `app.coordination.onState(stop)`,
}

it.each(Object.keys(LISTEN))(
  'a throw in the listener of %s ends a process that loses its server',
  async (name) => {
    const program = `const [{ connect }, { startServer }] = [await import('fenbu'), await import('fenbu/testing')]
    const server = await startServer({ only: ['coordination'] })
    const app = await connect({ coordination: server.url }, { sessionTimeoutMs: 2000 })
    const stop = () => { throw new Error('the work must stop') }
    process.on('uncaughtExceptionMonitor', ({ message }) => console.log(message))
    process.on('warning', ({ message }) => message.includes('must stop') && process.exit(0))
    ;${LISTEN[name]}
    await server.close()`

    const ended = await new Promise((resolve) =>
      execFile(process.execPath, ['--input-type=module', '-e', program], (error, stdout) =>
        resolve({ status: error?.code, stdout }),
      ),
    )
    expect(ended).toEqual({ status: 1, stdout: 'the work must stop\n' })
  },
)
