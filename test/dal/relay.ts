import { once } from 'node:events'
import { connect, createServer } from 'node:net'

/**
 * A TCP relay that stands for the machine of a database. `made` is the result of `databases()`, which closes it.
 *
 * - `refuse` closes the open connections and each new one.
 * - `silence` carries nothing more and closes nothing, as a machine that has vanished. New connections get no answer.
 * - `delay` makes each new connection wait for that time, as a slow DNS or LDAP server does. The open ones work.
 * - `restore` lets new connections work, and resets the silenced ones, as the restarted machine would.
 */
export async function startRelay(made, url: string) {
  const sockets = new Set()
  let state = 'up'
  let port = Number(new URL(url).port)
  let onDropped = () => {}
  let delayMs = 0
  let hold: { pattern: RegExp; action(): unknown } | undefined

  const server = createServer({ noDelay: true, allowHalfOpen: true }, (near) => {
    if (state === 'refusing') return near.resetAndDestroy()
    const far = connect({ host: '127.0.0.1', port, noDelay: true })
    for (const [from, to] of [
      [near, far],
      [far, near],
    ]) {
      sockets.add(from.on('error', () => {}))
      from.on('data', async (bytes) => {
        if (from === near && hold?.pattern.test(String(bytes))) {
          const { action } = hold
          hold = undefined
          from.pause()
          await action()
          from.resume()
        }
        if (state === 'silent') onDropped(bytes)
        else to.write(bytes)
      })
      for (const event of ['end', 'close']) from.on(event, () => state === 'silent' || to.end())
    }
    if (delayMs > 0) setTimeout(() => far.resume(), delayMs, far.pause()).unref()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')

  const enter = (next) => {
    state = next
    for (const socket of sockets) socket.destroy()
    sockets.clear()
  }
  made.onClose(() => {
    enter('refusing')
    server.close()
  })
  return {
    url: Object.assign(new URL(url), { port: server.address().port }).href,
    refuse: () => enter('refusing'),
    restore: () => enter('up'),
    silence() {
      state = 'silent'
    },
    delay(ms: number) {
      delayMs = ms
    },
    /** Holds the next matching request back until `action` has ended, as a frozen process or a stalled network would. */
    before(pattern: RegExp, action: () => unknown) {
      hold = { pattern, action }
    },
    /** Resolves when a request with this text was not carried. */
    dropped: (text: string) =>
      new Promise((resolve) => (onDropped = (bytes) => bytes.includes(text) && resolve())),
    /** Gives the address to another server, as a failover does. */
    moveTo(other: string) {
      port = Number(new URL(other).port)
      enter('up')
    },
  }
}
