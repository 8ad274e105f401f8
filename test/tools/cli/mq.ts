import { expect } from 'vitest'
import { connect } from '../../../src/mq/index.ts'
import { EXIT, fenbu } from './command-line.ts'

/** Tests `fenbu mq` against any broker with a management API. */
export async function useMq(broker: {
  readonly port: number
  readonly managementPort: number | undefined
}): Promise<void> {
  const address = `amqp://guest:guest@127.0.0.1:${broker.port}`
  const url = ['--url', address]
  const api = `http://guest:guest@127.0.0.1:${broker.managementPort}`
  const management = ['--url', api]
  const missing = await fenbu('mq', 'publish', 'orders', 'HHKB键盘', ...url)
  expect(missing).toMatchObject({ exitCode: EXIT.FAILED, stderr: expect.stringContaining('MQ_NO_ROUTE') })

  const client = connect(address)
  try {
    await (await client.channel()).call('queue.declare', { queue: 'orders', durable: true })
    for (const body of ['HHKB键盘', 'mouse'])
      expect(await fenbu('mq', 'publish', 'orders', body, ...url)).toMatchObject({ exitCode: EXIT.OK })
    expect((await fenbu('mq', 'get', 'orders', '--count', '5', ...url)).stdout).toBe('HHKB键盘\nmouse\n')
    expect((await fenbu('mq', 'get', 'orders', '--remove', ...url)).stdout).toBe('HHKB键盘\n')
    // RabbitMQ updates its statistics periodically.
    await expect
      .poll(async () => (await fenbu('mq', 'queues', ...management)).stdout)
      .toBe('QUEUE\tREADY\tUNACKED\tCONSUMERS\tDURABLE\tVHOST\norders\t1\t0\t0\ttrue\t/\n')
    const bindings = await fenbu('mq', 'bindings', '--vhost', '/', ...management)
    expect(bindings.stdout).toBe('EXCHANGE\tKEY\tTO\tTYPE\tVHOST\n-\torders\torders\tqueue\t/\n')
    await expect
      .poll(async () => (await fenbu('mq', 'connections', ...management)).stdout)
      .toMatch(/^127.0.0.1:.*\tguest\t1\trunning\t\/$/m)
    expect((await fenbu('mq', 'purge', 'orders', ...url)).stdout).toBe('1\n')
    await (await client.channel()).call('queue.declare', { queue: 'payments', durable: true })
    for (const filter of [[], ['--vhost', '/']]) {
      const page = (n: string) =>
        fenbu('mq', 'queues', '--page', n, '--page-size', '1', ...filter, ...management)
      expect((await page('1')).stderr).toContain('page 1 of 2; continue with --page 2')
      expect((await page('2')).stdout).toMatch(/^QUEUE.*\npayments\t.*\n$/)
    }
    const queue = client.queue('orders')
    await queue.consume(() => {})
    const sending = setInterval(() => queue.send(1).catch(() => {}), 5)
    const watch = [
      'mq',
      'watch',
      'orders',
      '--json',
      '--count',
      '2',
      '--interval-ms',
      '200',
      ...url,
      '--management',
      api,
    ]
    const rates = async () => {
      const { inPerSecond, outPerSecond } = JSON.parse((await fenbu(...watch)).stdout.split('\n')[1]!)
      return Math.min(inPerSecond, outPerSecond)
    }
    await expect
      .poll(rates, { timeout: 60_000 })
      .toBeGreaterThan(0)
      .finally(() => clearInterval(sending))
  } finally {
    await client.close()
  }
}
