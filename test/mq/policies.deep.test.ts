import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../src/mq/index.ts'
import { startRealRabbitMq } from '../interop/real-rabbitmq.ts'
import { EXIT, fenbu } from '../tools/cli/command-line.ts'

it('a policy of RabbitMQ 4 makes no message early, and fenbu doctor names one that loses messages', async () => {
  const broker = await startRealRabbitMq(true, 'conda')
  const [url, api] = [`amqp://127.0.0.1:${broker.port}`, `127.0.0.1:${broker.managementPort}`]
  const mq = connect(url)
  onTestFinished(() => mq.close().then(() => broker.stop()))
  const put = async (kind: string, pattern: string, definition: object) => {
    const response = await fetch(`http://${api}/api/${kind}/%2F/limits`, {
      method: 'PUT',
      headers: { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' },
      body: JSON.stringify({ pattern, definition, 'apply-to': 'queues' }),
    })
    expect(response.ok).toBe(true)
  }
  const doctor = () =>
    fenbu('doctor', url, '--management', `http://guest:guest@${api}`, '--timeout-ms', '60000')

  await put('policies', '^reminders\\.', { 'message-ttl': 500 })
  const times = [Date.now()]
  const handle = () => {
    if (times.push(Date.now()) === 2) throw new Error('once')
  }
  await mq.queue('reminders').consume(handle, { retryDelaysMs: [3_000] })
  await mq.queue('reminders').send(1, { delayMs: 4_000 })
  await expect.poll(() => times.length, { timeout: 60_000 }).toBe(3)
  expect(times[1]! - times[0]!).toBeGreaterThanOrEqual(4_000)
  expect(times[2]! - times[1]!).toBeGreaterThanOrEqual(3_000)

  await put('policies', '^reminders$', { 'message-ttl': 500 })
  await put('operator-policies', '^reminders', { expires: 3_600_000 })
  const { exitCode, stdout } = await doctor()
  expect(stdout).toMatch(/UNSAFE +operator policy "limits" matches/)
  expect(exitCode).toBe(EXIT.FAILED)
  await put('operator-policies', /change its pattern to (.*)/.exec(stdout)![1]!, { expires: 3_600_000 })
  expect((await doctor()).stdout).toMatch(/: ok\n$/)
  await mq.queue('steps', { ordered: true }).send(1, { key: 'k' })
  for (const replicated of [false, true])
    await mq.queue(`full-${replicated}`, { maxLength: 2, replicated }).send(1)
  expect((await doctor()).stdout.match(/UNSAFE +classic queue "[^"]+"/g)).toEqual([
    'UNSAFE  classic queue "full-false"',
  ])
  expect((await fenbu('doctor', url)).stdout).toContain('policies were not checked')
})
