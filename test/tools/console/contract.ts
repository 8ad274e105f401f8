// What the console does on every set of engines.
import { execFile } from 'node:child_process'
import { hostname } from 'node:os'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { effort } from '../../effort.ts'
import { dataWhere, startConsole } from './client.ts'
import * as situations from './situations.ts'

export function consoleContract(kind: situations.WorldKind): void {
  const open = async () => {
    const world = await situations.openWorld(kind)
    return { world, page: await startConsole([...world.flags, '--write']) }
  }

  it('lists the problems of queues worst first, and replays dead letters group by group', async () => {
    const { world, page } = await open()
    await expect.poll(page.problems).toEqual([])
    const { handled, untilDead } = await situations.deadLetters(world)
    const consume = await situations.queueWithoutConsumer(world)
    const endGrowth = await situations.growingQueue(world)
    await situations.serviceWithoutProvider(world)
    await expect.poll(page.problems).toMatchObject([
      {
        code: 'no-provider',
        service: 'payment',
        severity: 'critical',
        link: { view: 'service', name: 'payment' },
      },
      { code: 'no-consumer', queue: 'mails', ready: 3, severity: 'warning' },
      { code: 'queue-growing', queue: 'reports', perSecond: expect.toSatisfy((rate) => rate > 0) },
      { code: 'dead-letters', queue: 'orders', count: 5, link: { view: 'queue', name: 'orders' } },
    ])
    await Promise.all([endGrowth(), consume(), situations.provideService(world, 'payment')])
    await expect
      .poll(() => page.view('queues', { sort: 'dead', pageSize: 1 }))
      .toMatchObject({ items: [{ name: 'orders', dead: 5, consumers: 1 }] })

    const read = await page.act('read-dead-letters', { queue: 'orders' })
    expect(read).toMatchObject({
      total: 5,
      read: 5,
      groups: [
        { reason: 'failed', error: expect.stringMatching(/out of stock: sku #$/), count: 3 },
        { reason: 'failed', error: expect.stringContaining('<b>card declined</b>'), count: 2 },
      ],
    })
    expect(read.groups[0].samples[0].body).toMatchObject({
      text: expect.stringContaining('"item":"HHKB键盘","password":"***"'),
      hasHidden: true,
    })
    const [stock, card] = read.groups.map(({ reason, error }) => ({
      queue: 'orders',
      group: { reason, error },
    }))
    await untilDead(5)
    expect(await page.act('replay', { ...stock, dryRun: true })).toEqual({
      replayed: 3,
      skipped: 2,
      dryRun: true,
    })
    await untilDead(5)
    expect(handled).toEqual([])
    expect((await page.events('replay', { ...stock, dryRun: false })).slice(-2)).toEqual([
      { type: 'progress', read: 5, total: 5 },
      { type: 'done', result: { replayed: 3, skipped: 2, dryRun: false } },
    ])
    await expect.poll(() => handled.toSorted()).toEqual([1, 2, 3])
    await untilDead(2)
    expect(await shell(await page.command('replay', { ...card, dryRun: false }))).toBe(
      '2 message(s) replayed\n',
    )
    await expect.poll(() => handled.toSorted()).toEqual([1, 2, 3, 4, 5])
    await expect.poll(page.problems).toEqual([])
    await expect.poll(() => commandsDone(page)).toEqual(['mq get', 'mq replay', 'mq replay'])
  })

  it('shows services, locks and znodes, and calls methods', async () => {
    const { world, page } = await open()
    const provided = await situations.provideService(world, 'order', {
      version: '1.2.0',
      weight: 7,
      metadata: { 'dubbo.token': 'hunter2' },
    })
    await situations.serviceWithoutProvider(world, 'ord*')
    expect((await page.view('services')).items).toEqual([
      { name: 'order', up: 1, draining: 0, versions: ['1.2.0'] },
    ])
    // On a busy machine, the instance may miss the short time limit of one probe.
    await expect
      .poll(() => page.view('service', { name: 'order' }))
      .toMatchObject({
        instances: {
          items: [{ version: '1.2.0', weight: 7, health: 'up', metadata: { 'dubbo.token': '***' } }],
        },
        interfaces: [
          { version: '1.2.0', methods: expect.arrayContaining([expect.objectContaining({ name: 'buy' })]) },
        ],
        rules: { version: 1, items: [{ text: expect.stringContaining('"ord*"') }] },
      })
    const buy = { service: 'order', method: 'buy', args: `["it's 键盘", -9007199254740993]` }
    const { value } = await page.act('call', buy)
    expect(JSON.parse(value.text)).toEqual({ item: "it's 键盘", count: '-9007199254740993' })
    expect(await shell(await page.command('call', buy))).toBe(`${value.text}\n`)
    expect(await page.act('call', { ...buy, method: 'fail', args: '[]' })).toMatchObject({
      code: 'SOLD_OUT',
      outcome: 'executed',
    })
    expect(await page.act('call', { ...buy, method: 'count', args: '[2]' })).toMatchObject({
      value: { text: '1\n2' },
      stream: 'ended',
    })
    expect(await page.act('call', { ...buy, method: 'count', args: '[1e9]' })).toMatchObject({
      value: { text: expect.stringMatching(/\n100$/) },
      stream: 'cut',
    })

    const instances = await page.view('znode', { path: '/fenbu/services/order/providers' })
    expect(instances.children.items).toMatchObject([{ isEphemeral: true }])
    expect((await page.view('znode', { path: instances.children.items[0].path })).data.text).toContain(
      '"dubbo.token":"***"',
    )
    expect(await page.view('znode', { path: '/none' })).toMatchObject({ code: 'INSPECT_NOT_FOUND' })
    await provided.close()
    await expect.poll(page.problems).toMatchObject([{ code: 'no-provider', service: 'order' }])

    const lease = await world.app.lock('sku/42')
    const holder = {
      mode: 'exclusive',
      token: `${lease.token.value}`,
      process: `${hostname()}:${process.pid}`,
    }
    await expect
      .poll(() => page.view('locks'))
      .toMatchObject({ items: [{ name: 'sku/42', kind: 'lock', holders: [holder], waiterCount: 0 }] })
    const readers = await Promise.all([1, 2, 3].map(() => world.app.locks.lockShared('prices')))
    await expect
      .poll(() => page.view('locks', { search: holder.process, pageSize: 2, page: 2 }))
      .toMatchObject({
        total: 4,
        items: [
          { name: 'prices', holders: [{ mode: 'shared' }] },
          { name: 'sku/42', holders: [holder] },
        ],
      })
    await Promise.all([lease, ...readers].map((held) => held.close()))
  })

  // The gate runs the cases below on a fenbu server and SQLite. The console uses the same functions for every engine.
  if (kind !== 'fenbu' && effort < 1) return

  it('reports a consumer whose messages all go to their retries', async () => {
    const world = await situations.openWorld(kind)
    const queue = world.app.mq.queue('invoices')
    await queue.consume(() => Promise.reject(new Error('no such column')), { retryDelaysMs: [600_000] })
    for (let id = 0; id < 5; id++) await queue.send({ id })

    // A new console judges at once, whereas a running one waits for the end of its period.
    const firstProblems = async () => {
      const page = await startConsole(world.flags)
      const { problems } = await dataWhere(page.watch('overview'), ({ pending }) => pending.length === 0)
      await page.stop('SIGKILL')
      return problems.items
    }
    await expect
      .poll(firstProblems, { interval: 1_000 })
      .toMatchObject([{ code: 'consumer-failing', queue: 'invoices', severity: 'critical', deliveries: 5 }])
  })

  it('names an ordered queue whose consumer may be failing', async () => {
    const { world, page } = await open()
    const queue = world.app.mq.queue('steps', { ordered: true })
    await queue.consume(() => Promise.reject(new Error('no such column')), { retryDelaysMs: [60_000] })
    await queue.send({}, { key: 'one' })
    const overview = await dataWhere(
      page.watch('overview'),
      ({ undecidedQueues }) => undecidedQueues.total > 0,
    )
    expect(overview.undecidedQueues.items).toEqual(['steps'])
  })

  it('resolves a transaction in doubt and a stuck step, and retries an outbox event', async () => {
    const { world, page } = await open()
    await situations.stuckStep(world)
    const [step] = (await page.view('transactions')).items
    expect(step).toMatchObject({
      reason: 'compensating',
      steps: ['reserve'],
      error: expect.stringContaining('warehouse'),
      resolutions: ['steps-resolved'],
    })
    expect((await page.view('transaction', { id: step.id })).inputs).toMatchObject([
      { step: 'reserve', input: { text: '{"sku":"<b>HHKB</b>","password":"***"}', hasHidden: true } },
    ])
    expect(await page.problems()).toMatchObject([{ code: 'transaction-in-doubt', id: step.id }])
    expect(
      await page.act('resolve', { id: step.id, resolution: 'commit-unknown', dryRun: false }),
    ).toMatchObject({ code: 'INSPECT_NOT_APPLICABLE' })
    for (const dryRun of [true, false])
      expect(await page.act('resolve', { id: step.id, resolution: 'steps-resolved', dryRun })).toEqual({
        finished: [step.id],
        dryRun,
      })

    const { sent } = await situations.stuckOutboxEvent(world)
    const { balances } = await situations.transactionInDoubt(world)
    await expect.poll(page.problems).toMatchObject([
      { code: 'transaction-in-doubt', reason: 'committed' },
      {
        code: 'outbox-stuck',
        database: 'events',
        topic: 'order.placed',
        count: 1,
        error: expect.stringContaining('refused it'),
      },
    ])
    const [{ id }] = (await page.view('transactions')).items
    expect(await page.view('transaction', { id })).toMatchObject({
      resolutions: ['recover'],
      locks: expect.arrayContaining([
        expect.objectContaining({ tables: expect.arrayContaining([expect.stringContaining('account')]) }),
      ]),
    })
    expect(await page.act('resolve', { id, resolution: 'recover', dryRun: true })).toEqual({
      finished: [id],
      dryRun: true,
    })
    expect(await shell(await page.command('resolve', { id, resolution: 'recover', dryRun: true }))).toContain(
      id,
    )
    expect(await page.act('resolve', { id, resolution: 'recover', dryRun: false })).toEqual({
      finished: [id],
      dryRun: false,
    })
    expect(await balances()).toEqual([90, 110])

    const [{ database, messageId, payload }] = (await page.view('outbox', { search: 'REFUSED' })).items
    expect(payload).toMatchObject({ text: '{"id":1}', bytes: 8, isCut: false })
    expect(await page.act('retry', { database, messageIds: [messageId, 'mistyped'] })).toMatchObject({
      code: 'INSPECT_NOT_FOUND',
    })
    expect(sent).toEqual([])
    expect(await page.act('retry', { database, messageIds: [messageId] })).toEqual({ due: 1 })
    await expect.poll(() => sent).toEqual([{ id: 1 }])
    await expect.poll(page.problems).toEqual([])
    expect(await page.stop()).toEqual([0, null])
    await expect
      .poll(() => commandsDone(page))
      .toEqual(['tx show', 'tx resolve', 'tx list', 'tx resolve', 'outbox retry'])
  })
}

/** The verbs of the actions that the console has logged as done. */
function commandsDone({ stderr }): readonly string[] {
  return stderr.flatMap((line) => /^\d{4}-\S+ done: fenbu (\w+ \w+) /.exec(line)?.[1] ?? [])
}

/** Runs a command that the console has shown. Its URLs have no passwords. */
async function shell(command: string): Promise<string> {
  const script = `fenbu() { "$0" dist/cli/main.js "$@"; }; ${command}`
  return (await promisify(execFile)('sh', ['-c', script, process.execPath])).stdout
}
