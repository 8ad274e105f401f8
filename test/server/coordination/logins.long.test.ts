import { describe, expect, it, onTestFinished } from 'vitest'
import { ERROR_CODE, operations } from '../../../src/protocols/zookeeper/index.ts'
import { UNPROVED_LOGINS_MAX } from '../../../src/server/coordination/core/serving/authentication.ts'
import { startEmbedded } from '../../coordination/embedded-engine.ts'
import { ManualTime } from '../../coordination/manual-time.ts'
import { RawClient } from './raw-client.ts'

it('an address gets only so many sessions without a password, until those have expired', async () => {
  const time = new ManualTime()
  const engine = await startEmbedded({
    time,
    server: { requireAuth: ['alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E='] },
  })
  onTestFinished(() => engine.stop())
  const visit = async (): Promise<void> => (await RawClient.join(engine.port)).client.end()
  // An authenticated session does not count.
  const { client } = await RawClient.join(engine.port)
  const proof = { type: 0, scheme: 'digest', credentials: new TextEncoder().encode('alice:secret') }
  expect(await client.request(-4, operations.auth, proof)).toMatchObject({ error: ERROR_CODE.OK })
  client.end()
  for (let i = 0; i < UNPROVED_LOGINS_MAX; i += 100) await Promise.all(Array.from({ length: 100 }, visit))
  await expect(visit()).rejects.toThrow('closed')
  await time.advance(40_000)
  await visit()
})

it('an authenticated client can try only a limited number of other passwords, over any number of connections', async () => {
  const time = new ManualTime()
  const engine = await startEmbedded({
    time,
    server: { requireAuth: ['alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E='] },
  })
  onTestFinished(() => engine.stop())
  const admitted = async () => {
    const { client } = await RawClient.join(engine.port)
    onTestFinished(() => client.end())
    const show = async (secret: string): Promise<number> => {
      const proof = { type: 0, scheme: 'digest', credentials: new TextEncoder().encode(secret) }
      return (await client.request(-4, operations.auth, proof)).error
    }
    await show('alice:secret')
    return show
  }
  const [wrong, right] = [await admitted(), await admitted()]
  for (let tried = 0; tried < UNPROVED_LOGINS_MAX; ) {
    const show = await admitted()
    for (let i = 0; i < 25; i++) expect(await show(`bob:${tried++}`)).toBe(ERROR_CODE.OK)
  }
  expect(await wrong('bob:more')).toBe(ERROR_CODE.AUTH_FAILED)
  expect(await right('alice:secret')).toBe(ERROR_CODE.AUTH_FAILED)
})

describe('a client that keeps resuming its session', () => {
  const TIMEOUT_MS = 10_000
  const proofOf = (secret) => ({ type: 0, scheme: 'digest', credentials: new TextEncoder().encode(secret) })

  /** Reconnects every third of the timeout, and returns the number of granted handshakes and a reader of the session count. */
  async function resume(times, secretAt) {
    const time = new ManualTime()
    const engine = await startEmbedded({
      time,
      server: { requireAuth: ['alice:aYXlLOpEooaV1cRAvUL1fp9Qt7E='] },
    })
    onTestFinished(() => engine.stop())
    const { client: first, answer: session } = await RawClient.join(engine.port, { timeoutMs: TIMEOUT_MS })
    await first.request(-4, operations.auth, proofOf('alice:secret'))
    first.end()

    let granted = 0
    for (let at = 0; at < times; at++) {
      await time.advance(TIMEOUT_MS * 0.3)
      const { client, answer } = await RawClient.join(engine.port, session)
      if (answer.timeoutMs > 0) granted++
      if (answer.timeoutMs > 0 && secretAt(at))
        await client.request(-4, operations.auth, proofOf(secretAt(at)))
      client.end()
    }

    async function sessions() {
      const monitor = await RawClient.open(engine.port)
      monitor.write(new TextEncoder().encode('mntr'))
      return Number(/zk_global_sessions\t(\d+)/.exec(Buffer.from(await monitor.rest()).toString())[1])
    }
    return { granted, sessions }
  }

  it.each(['alice:former', undefined])('loses it after two timeouts with the password %s', async (secret) => {
    const { granted, sessions } = await resume(9, () => secret)
    expect(granted).toBe(4)
    // The expiry is an entry of the log, which a refused handshake does not wait for. The server's clock stands still.
    await expect.poll(sessions).toBe(0)
  })

  it('keeps it if it authenticates within each timeout', async () => {
    const secretAt = (at) => (at % 3 === 2 ? 'alice:secret' : undefined)
    const { granted, sessions } = await resume(9, secretAt)
    expect(granted).toBe(9)
    expect(await sessions()).toBe(1)
  })
})
