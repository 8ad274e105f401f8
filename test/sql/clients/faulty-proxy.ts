import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { onTestFinished } from 'vitest'

/** A connection that sends this statement is the target of the armed fault. */
export const TARGET = `select 'fault target' as mark`

/**
 * - `cut-request`, `cut-reply`: the connection is closed before, or after, the server has received the statement.
 * - `stall-request`, `stall-reply`: that direction carries nothing until `resume`.
 * - `kill`: the server ends the session just before the statement.
 */
type Fault = 'cut-request' | 'cut-reply' | 'stall-request' | 'stall-reply' | 'kill'

/** A TCP proxy in front of a database. `query` reaches that database directly. */
export async function startFaultyProxy(url: string, query: (sql: string) => Promise<object[]>) {
  const sockets = new Set()
  let armed: { fault: Fault; left: number; mark: string; socket?: object; strike(near): void } | undefined
  let resumed = Promise.resolve()
  let resume = () => {}
  let requestCount = 0

  async function kill(port) {
    if (url.startsWith('postgres'))
      return query(`select pg_terminate_backend(pid) from pg_stat_activity where client_port = ${port}`)
    for (const { id } of await query(
      `select id from information_schema.processlist where host like '%:${port}'`,
    ))
      await query(`kill ${id}`)
  }

  function faultFor(near, bytes): Fault | undefined {
    if (armed?.socket === near && armed.left-- === 0) {
      const { fault, strike } = armed
      armed = undefined
      strike(near)
      return fault
    }
    if (armed && !armed.socket && bytes.includes(armed.mark)) armed.socket = near
    return undefined
  }

  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port: Number(new URL(url).port), host: '127.0.0.1', noDelay: true })
    let [requests, replies] = [Promise.resolve(), Promise.resolve()]
    let cutsReply = false
    near.on('data', (bytes) => {
      requestCount++
      const fault = faultFor(near, bytes)
      if (fault === 'cut-request') return near.destroy()
      if (fault === 'cut-reply') cutsReply = true
      if (fault === 'stall-request') requests = resumed
      if (fault === 'stall-reply') replies = resumed
      if (fault === 'kill') requests = kill(far.localPort)
      requests = requests.then(() => far.write(bytes))
    })
    far.on('data', (bytes) => {
      if (cutsReply) near.destroy()
      replies = replies.then(() => near.write(bytes))
    })
    // A stalled statement still reaches the server after the client has closed the connection.
    near.on('close', () => requests.then(() => far.end()))
    far.on('close', () => replies.then(() => near.end()))
    for (const socket of [near, far]) sockets.add(socket.on('error', () => {}))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })

  return {
    url: Object.assign(new URL(url), { port: server.address().port }).href,
    /** Number of messages that the clients have sent. */
    requests: (): number => requestCount,
    /**
     * Applies the fault to a statement of the connection that sends `mark`, after `skipped` others. Resolves then, with a
     * promise of the end of that connection.
     */
    arm(fault: Fault, skipped: number, mark = TARGET): Promise<{ closed: Promise<void> }> {
      resumed = new Promise((resolve) => (resume = resolve))
      return new Promise((resolve) => {
        const strike = (near) => resolve({ closed: new Promise((closed) => near.on('close', closed)) })
        armed = { fault, left: skipped, mark, strike }
      })
    },
    /** Ends a stall, and disarms. False if the fault was not applied. */
    resume(): boolean {
      const hasStruck = armed === undefined
      armed = undefined
      resume()
      return hasStruck
    },
  }
}
