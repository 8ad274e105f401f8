import { createPrivateKey } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, type MqClientOptions } from '../../src/mq/index.ts'
import type { UserDefinition } from '../../src/server/broker/index.ts'
import { refusedAddress } from '../free-port.ts'
import { type EmbeddedOptions, startEmbeddedBroker } from '../server/broker/embedded-broker.ts'

const pem = (name: string): string =>
  readFileSync(new URL(`../platform/host/certificates/${name}`, import.meta.url), 'utf8')
const ca = pem('ca.crt')
const SERVER = { ca, cert: pem('server.crt'), key: pem('server.key') }
const CLIENT = { ca, cert: pem('client.crt'), key: pem('client.key') }
const everything = { configure: '.*', write: '.*', read: '.*' }

async function portOf(options: EmbeddedOptions = {}): Promise<number> {
  const broker = await startEmbeddedBroker(options)
  onTestFinished(() => broker.stop())
  return broker.port
}

async function send(url: string, options?: MqClientOptions): Promise<void> {
  const mq = connect(url, options)
  onTestFinished(() => mq.close())
  await mq.queue('q').send('x')
}

describe('a message client connects', () => {
  it('as the user and to the virtual host of its URL', async () => {
    const users: UserDefinition[] = [
      { name: 'a@shop', password: 'p:/%', permissions: { 'shop/eu': everything } },
    ]
    const port = await portOf({ mq: { users, virtualHosts: ['shop/eu'] } })
    await send(`amqp://a%40shop:p%3A%2F%25@127.0.0.1:${port}/shop%2Feu`)
    await expect(send(`amqp://a%40shop:wrong@127.0.0.1:${port}/shop%2Feu`)).rejects.toMatchObject({
      code: 'MQ_ACCESS_REFUSED',
    })
    await expect(send(`amqp://a%40shop:p%3A%2F%25@127.0.0.1:${port}/none`)).rejects.toMatchObject({
      outcome: 'not-executed',
      message: expect.stringContaining('none'),
    })
  })

  it('by TLS, with a password or with its certificate', async () => {
    const users: UserDefinition[] = [
      { name: 'client', permissions: { '/': everything } },
      { name: 'shop', password: 'secret', permissions: { '/': everything } },
    ]
    const port = await portOf({ mq: { users }, listener: { tls: SERVER } })
    await send(`amqps://shop:secret@127.0.0.1:${port}`, { tls: { ca } })
    const proven = await portOf({
      mq: { users },
      listener: { tls: { ...SERVER, requireClientCertificate: true } },
    })
    await send(`amqps://127.0.0.1:${proven}`, { tls: CLIENT })
    expect(() => connect(`amqp://127.0.0.1:${proven}`, { tls: CLIENT })).toThrow(
      expect.objectContaining({ code: 'OPTION_INVALID', message: expect.stringContaining('amqps:') }),
    )
  })

  it('by TLS, with the files and checks that its URL names', async () => {
    const users: UserDefinition[] = [{ name: 'client', permissions: { '/': everything } }]
    const port = await portOf({
      mq: { users },
      listener: { tls: { ...SERVER, requireClientCertificate: true } },
    })
    const folder = await mkdtemp(join(tmpdir(), 'fenbu-url+'))
    onTestFinished(() => rm(folder, { recursive: true }))
    const key = createPrivateKey(CLIENT.key).export({
      type: 'pkcs8',
      format: 'pem',
      cipher: 'aes-256-cbc',
      passphrase: 'secret',
    })
    for (const [name, text] of Object.entries({ ...CLIENT, key })) await writeFile(join(folder, name), text)
    const url = `amqps://127.0.0.1:${port}?certfile=${folder}/cert&keyfile=${folder}/key&password=secret&auth_mechanism=external`
    const trusting = `${url}&cacertfile=${folder}/ca`
    await send(`${trusting}&verify=verify_peer&depth=2`)
    await send(`${trusting}&server_name_indication=disable`)
    await send(`${url}&verify=verify_none`)
    for (const untrusted of [
      url,
      `${url}&server_name_indication=disable`,
      `${trusting}&server_name_indication=other`,
    ]) {
      const mq = connect(untrusted, { drainTimeoutMs: 0 })
      onTestFinished(() => mq.close())
      mq.ready().catch(() => {})
      await expect.poll(() => mq.status.problem).toMatch(/certificate/i)
    }
    expect(() => connect(url.replace('secret', 'wrong'))).toThrow(/keyfile cannot be decrypted/)
  })

  it('to whichever of its hosts answers', async () => {
    const hosts = [await refusedAddress(), `127.0.0.1:${await portOf()}`, await refusedAddress()]
    await send(`amqp://${hosts.join(',')}`)
  })

  it('only after checking that a handler was given', async () => {
    const mq = connect('amqp://nowhere')
    const missing = { code: 'OPTION_INVALID', message: expect.stringContaining('handler') }
    const noHandler = undefined as never
    await expect(mq.queue('q').consume(noHandler)).rejects.toMatchObject(missing)
    await expect(mq.topic('t').subscribe('s', noHandler)).rejects.toMatchObject(missing)
    expect(mq.status.state, 'nothing was asked of the broker').toBe('idle')
  })

  it.each([
    ['http://rabbit', 'OPTION_INVALID'],
    ['amqp://', 'OPTION_INVALID'],
    ['amqp://user:sec%ret@rabbit', 'OPTION_INVALID'],
    ['amqp://user:secret@rabbit/shop?heartbeat=soon', 'OPTION_INVALID'],
    ['amqp://user:secret@rabbit/shop?haertbeat=5', 'OPTION_INVALID'],
    ['amqp://user:secret@rabbit?frame_max=8', 'OPTION_INVALID'],
    ['amqp://user:secret@rabbit?auth_mechanism=crdemo', 'OPTION_INVALID'],
    ['amqp://user:123?secret@rabbit', 'OPTION_INVALID'],
    ['amqp://rabbit?verify=verify_peer&password=secret', 'OPTION_INVALID'],
    ['amqps://rabbit?cacertfile=/no/such/file&password=secret', 'OPTION_INVALID'],
    ['amqp://rabbit:99999', 'HOST_ADDRESS_INVALID'],
  ])('not to %s, and the error hides the password', (url, code) => {
    expect(() => connect(url)).toThrow(expect.objectContaining({ code }))
    expect(() => connect(url)).not.toThrow(/sec%?ret/)
  })
})
