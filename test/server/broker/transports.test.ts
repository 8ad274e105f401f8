import { readFileSync } from 'node:fs'
import { Socket } from 'node:net'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Client, type ClientOptions } from './client.ts'
import { type EmbeddedOptions, startEmbeddedBroker } from './embedded-broker.ts'

const pem = (name: string): string =>
  readFileSync(new URL(`../../platform/host/certificates/${name}`, import.meta.url), 'utf8')

const CA = pem('ca.crt')
const SECURED = { cert: pem('server.crt'), key: pem('server.key'), ca: CA, requireClientCertificate: true }
const PROVEN = { ca: CA, cert: pem('client.crt'), key: pem('client.key') }
/** The name in that certificate. */
const NAME = 'client'

async function portOf(options: EmbeddedOptions): Promise<number> {
  const broker = await startEmbeddedBroker(options)
  onTestFinished(() => broker.stop())
  return broker.port
}

async function enter(port: number, options: ClientOptions): Promise<string | undefined> {
  const client = await Client.open(port, options)
  onTestFinished(() => client.close())
  const channel = await client.channel()
  const { queue } = await channel.call('queue.declare', { exclusive: true })
  channel.publish('', queue, 'here')
  return (await channel.get(queue))?.body
}

describe('a client', () => {
  it('with a certificate needs no password', async () => {
    const users = [{ name: NAME, permissions: { '/': { configure: '.*', write: '.*', read: '.*' } } }]
    const port = await portOf({ mq: { users }, listener: { tls: SECURED } })
    expect(await enter(port, { tls: PROVEN, mechanism: 'EXTERNAL' })).toBe('here')
    await expect(enter(port, { tls: PROVEN, user: NAME, password: '' })).rejects.toMatchObject({
      replyCode: 403,
    })
  })

  it('gets a returned message and its confirm in one write, as some clients expect', async () => {
    const client = await Client.open(await portOf({}))
    onTestFinished(() => client.close())
    const channel = await client.channel()
    await channel.call('confirm.select')
    const pieces: Buffer[] = []
    const { write } = Socket.prototype
    const spy = vi.spyOn(Socket.prototype, 'write').mockImplementation(function (this: Socket, ...args) {
      pieces.push(Buffer.from(args[0] as Uint8Array))
      return Reflect.apply(write, this, args)
    })
    onTestFinished(() => spy.mockRestore())
    channel.publish('', 'nowhere', 'x', {}, { mandatory: true })
    await channel.next('basic.ack')
    const basicAck = Buffer.of(0, 60, 0, 80)
    expect(pieces.find((piece) => piece.includes('NO_ROUTE'))?.includes(basicAck)).toBe(true)
  })

  it('on localhost is also recognised by an IPv4-mapped IPv6 address', async () => {
    const port = await portOf({ listener: { host: '::', insecure: true } })
    expect(await enter(port, {})).toBe('here')
  })
})
