// These tests need ::1 and 127.0.0.2, which not every machine has.
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { frameOf } from './echo.ts'
import { openClient, openListener, Recorder, rawPeer, untilEnded } from './support.ts'

const pem = (name) => readFileSync(new URL(`certificates/${name}`, import.meta.url), 'utf8')

describe('a listener', () => {
  it.each([
    ['TCP', {}, {}],
    ['TLS', { tls: { cert: pem('server.crt'), key: pem('server.key') } }, { tls: { ca: pem('ca.crt') } }],
  ])('listens on IPv6 with %s', async (_, serverOptions, clientOptions) => {
    const listener = await openListener({ host: '::1', ...serverOptions })
    const handler = new Recorder()
    const client = await openClient(listener.address, handler, clientOptions)
    expect(client.remoteHost).toBe('::1')
    client.writer.bytes(frameOf('six'))
    await handler.until(() => handler.frames.length === 1)
  })

  it('keeps one peer from shutting out the others', async () => {
    const listener = await openListener({ host: '0.0.0.0', insecure: true, maxConnections: 8 })
    const { port } = listener.address
    const flood = await Promise.all([1, 2, 3, 4].map(() => rawPeer({ host: '127.0.0.1', port })))
    await untilEnded(listener, 'HOST_TOO_MANY_CONNECTIONS', 2)
    expect(flood).toHaveLength(4)
    expect(listener.statistics.open).toBe(2)
    const other = await rawPeer({ host: '127.0.0.1', port }, { localAddress: '127.0.0.2' })
    other.send(frameOf('x'))
    await other.until(5)
  })
})
