import { onTestFinished, test } from 'vitest'
import { connect, type KvClient } from '../../src/kv/index.ts'
import { mapProtocol } from '../../src/kv/protocol.ts'
import { type Connection, type ConnectionHandler, Listener } from '../../src/platform/host/index.ts'
import { type MapFrame, readMapFrame, writeMapFrame } from '../../src/protocols/data-sets/index.ts'
import { mapService } from '../../src/server/data-sets/index.ts'
import { startServer } from '../../src/testing/index.ts'
import { refusedAddress } from '../free-port.ts'
import { openMap } from './one-node-map.ts'

const red = new TextEncoder().encode('red')

test('what a map cannot take is refused with what it takes, and the client goes on', async ({ expect }) => {
  const map = await openClient()
  const wrong = <Value>(value: unknown): Value => value as Value
  const refusals: readonly [call: () => Promise<unknown>, message: string][] = [
    [() => map.put('colour', wrong('red')), 'kv: value is "red"; allowed: a Uint8Array'],
    [() => map.put('colour', wrong(undefined)), 'kv: value is undefined; allowed: a Uint8Array'],
    [() => map.put('colour', new Uint8Array(5_000_000)), 'a value of 5000000 bytes exceeds the frame limit'],
    [() => map.put(wrong(5), red), 'a key must be a string of 1 to 1024 bytes'],
    [
      () => map.put('colour', red, { ifVersion: wrong('1') }),
      'kv: ifVersion is "1"; allowed: a whole number',
    ],
    [
      () => map.put('colour', red, wrong({ ifversion: 1 })),
      'there is no option "ifversion"; options: ifVersion',
    ],
    [() => map.delete('colour', { ifVersion: -1 }), 'kv: ifVersion is -1; allowed: a whole number'],
    [
      () => map.get('colour', { consistency: wrong('strong') }),
      'consistency is "strong"; allowed: local, seq',
    ],
    [() => map.get('colour', wrong({ timeout: 5 })), 'there is no option "timeout"; options: consistency'],
  ]
  for (const [call, message] of refusals)
    await expect(call()).rejects.toMatchObject({
      message: expect.stringContaining(message),
      outcome: 'not-executed',
    })
  expect(await map.get('colour')).toBeUndefined()
  expect(await map.put('colour', red)).toEqual({ done: true, version: 1 })
  expect(await map.get('colour')).toEqual({ value: red, version: 1 })
})

test('a standalone server refuses the map at once, and the client tries the other servers', async ({
  expect,
}) => {
  const server = await startServer({ only: ['coordination'] })
  onTestFinished(() => server.close())
  await using map = connect(server.url, { timeoutMs: 600_000 })
  for (const call of [() => map.get('colour'), () => map.put('colour', red)])
    await expect(call()).rejects.toMatchObject({
      code: 'KV_REFUSED',
      outcome: 'not-executed',
      message: expect.stringContaining('use connectDataSets'),
    })
  const member = await openServer(({ id }) => ({ type: 'changed', id, applied: 1, done: 1, version: 7 }))
  await using both = connect(`${server.url},${member}`, { timeoutMs: 600_000 })
  expect(await both.put('colour', red)).toEqual({ done: true, version: 7 })
})

test('a server that hangs is abandoned for the next one, and the outcome of a write is unknown', async ({
  expect,
}) => {
  const hanging = await openServer(answersFirst(1))
  const changed = { type: 'changed', applied: 1, done: 1, version: 7 } as const
  const next = await openServer(({ id }) => ({ ...changed, id }))
  const map = connect(`fenbu://${hanging},${next}`, { timeoutMs: 30_000 })
  onTestFinished(() => map.close())
  await expect(map.put('colour', red)).rejects.toMatchObject({ code: 'KV_UNKNOWN', outcome: 'unknown' })
  expect(await map.put('colour', red)).toEqual({ done: true, version: 7 })
})

test('the client waits for a slow server that answers its probes', async ({ expect }) => {
  let signs = 0
  let asked = 0
  const slow = await openServer((frame) => {
    if (frame.type === 'put') asked = frame.id
    else signs++
    // Later than the client would abandon a server that hangs.
    if (signs === 10) return { type: 'changed', id: asked, applied: 1, done: 1, version: 7 }
    return frame.type === 'put'
      ? undefined
      : { type: 'value', id: frame.id, applied: 1, version: 0, value: new Uint8Array() }
  })
  const map = connect(`fenbu://${slow},${await refusedAddress()}`, { timeoutMs: 50_000 })
  onTestFinished(() => map.close())
  expect(await map.put('colour', red)).toEqual({ done: true, version: 7 })
})

test('a connection to the only server that falls silent is closed, and another is made', async ({
  expect,
}) => {
  let first: Connection | undefined
  const greetingAndPut = answersFirst(2)
  const server = await openServer((frame, connection) => {
    first ??= connection
    if (connection === first) return greetingAndPut(frame)
    return { type: 'changed', id: frame.id, applied: 1, done: 1, version: 7 }
  })
  const map = connect(`fenbu://${server}`, { timeoutMs: 50_000 })
  onTestFinished(() => map.close())
  await map.put('colour', red)
  await expect(map.put('colour', red, { timeoutMs: 20 })).rejects.toMatchObject({ code: 'KV_TIMEOUT' })
  expect(await map.put('colour', red)).toEqual({ done: true, version: 7 })
  await expect.poll(() => first?.closed).toBe(true)
})

test('a change that was not sent when the client is closed is not sent after it', async ({ expect }) => {
  const map = await openClient()
  const [put] = await Promise.allSettled([map.put('colour', red), map.close()])
  expect(put).toMatchObject({ reason: { code: 'KV_CLOSED', outcome: 'not-executed' } })
})

/** The script of a server that hangs after `count` requests, of which the first is the greeting. */
function answersFirst(count: number): (frame: MapFrame) => MapFrame | undefined {
  return ({ id }) => (count-- > 0 ? { type: 'changed', id, applied: 1, done: 1, version: 7 } : undefined)
}

/** Starts a scripted server and resolves with its address. */
async function openServer(
  answerTo: (frame: MapFrame, connection: Connection) => MapFrame | undefined,
): Promise<string> {
  const accept = (connection: Connection): ConnectionHandler => {
    connection.established()
    return {
      frame(bytes, start, end) {
        if (mapProtocol.isPreface(bytes, start, end)) return
        const answer = answerTo(readMapFrame(bytes, start, end), connection)
        if (answer) writeMapFrame(connection.writer, answer)
      },
      closed: () => undefined,
    }
  }
  const services = [{ protocol: mapProtocol, recognises: mapProtocol.recognises, accept }]
  const listener = await Listener.open({ port: 0, services })
  onTestFinished(() => listener.close({ drainTimeoutMs: 0 }))
  return `127.0.0.1:${listener.address.port}`
}

async function openClient(): Promise<KvClient> {
  const map = await openMap()
  const listener = await Listener.open({ port: 0, services: [mapService(() => map)] })
  onTestFinished(() => listener.close({ drainTimeoutMs: 0 }))
  const client = connect(`fenbu://127.0.0.1:${listener.address.port}`)
  onTestFinished(() => client.close())
  return client
}
