import { describe, expect, it, vi } from 'vitest'
import { z } from 'zod'
import { defineService } from '../../src/rpc/index.ts'
import { endRemoteBranch } from '../../src/transaction/coordinator/in-doubt.ts'
import { listInDoubt, PARTICIPANT_METHODS, type TransactionsOptions } from '../../src/transaction/index.ts'
import { remoteBranchName } from '../../src/transaction/remote/protocol.ts'
import { callFrom, serve } from '../rpc/fixture.ts'
import { add, openFileBank } from './file-bank.ts'
import { GID, itTakesPartForCallers, openTrade, REGRET } from './services-contract.ts'

const UNTOUCHED = [100, 100, 0]

async function open(options: Partial<TransactionsOptions> = {}) {
  const { right } = await openFileBank()
  return { ...(await openTrade(right, options)), right }
}

describe('a remote branch in the SQLite file of another service', () => {
  itTakesPartForCallers(async () => (await openFileBank()).right)

  it.each([
    ['its method throws', 'within'],
    ['it is prepared, and its answer is lost', 'beforeAnswer'],
  ] as const)('lets nothing commit if %s, although the caller catches that', async (_, hook) => {
    const { buyer, service, hooks, books } = await open()
    hooks[hook] = () => Promise.reject<never>(REGRET)
    const run = buyer.run((tx) =>
      service
        .in(tx)
        .take(10)
        .catch(() => 'never mind'),
    )
    await expect(run).rejects.toMatchObject({ code: 'TX_ABORTED' })
    await expect.poll(books).toEqual(UNTOUCHED)
  })

  it('is not taken for prepared because something has answered', async () => {
    const { buyer, service } = await open()
    const aborted = { code: 'TX_ABORTED', message: expect.stringContaining('has prepared nothing') }
    await expect(buyer.run((tx) => service.in(tx).plain())).rejects.toMatchObject(aborted)
  })

  it('does not commit when a fallback replaces its response', async () => {
    const { buyer, clientWith, hooks, books } = await open()
    const careless = buyer.service('careless', clientWith({ fallback: { type: 'value', value: undefined } }))
    hooks.beforeAnswer = () => Promise.reject(REGRET)
    await expect(buyer.run((tx) => careless.in(tx).take(10))).rejects.toMatchObject({ code: 'RPC_INTERNAL' })
    await expect.poll(books).toEqual(UNTOUCHED)
  })

  it('works with a service definition, but is not begun if it could not be completed', async () => {
    const { buyer, registry, provided, books } = await open()
    const take = { input: [z.number()], output: z.string() } as const
    const whole = defineService('whole', { methods: { ...PARTICIPANT_METHODS, take } })
    const server = await serve(registry)
    await server.provide(whole, provided)
    await server.provide(defineService('half', { methods: { take } }), provided)

    const half = buyer.service('half', callFrom(registry).service<typeof provided>('half'))
    await expect(buyer.run((tx) => half.in(tx).take(10))).rejects.toThrow('PARTICIPANT_METHODS')
    expect([await books(), buyer.problems]).toEqual([UNTOUCHED, []])

    const service = buyer.service('whole', callFrom(registry).service(whole))
    await buyer.run((tx) => service.in(tx).take(10))
    await expect.poll(books).toEqual([100, 90, 0])
  })

  it('is not treated as completed because of just any reply', async () => {
    const { buyer, clientWith, registry, provided, books } = await open()
    const careless = buyer.service('careless', clientWith({ fallback: { type: 'value', value: undefined } }))
    await buyer.run(async (tx) => {
      await careless.in(tx).take(10)
      registry.remove('instance-1')
    })
    expect(buyer.problems).toEqual([expect.stringContaining('a fallback has answered')])
    await (await serve(registry)).provide('stock', provided)
    await expect.poll(books).toEqual([100, 90, 0])
  })

  it.each([
    ['its caller gives up', 600_000],
    ['it times out', 100],
  ])('releases the file when %s, although its method hangs', async (_, timeoutMs) => {
    const { part, hooks, right, books } = await open({ timeoutMs })
    const caller = new AbortController()
    hooks.within = () => new Promise(() => timeoutMs > 100 && caller.abort(REGRET))
    await expect(part.with({ signal: caller.signal }).take(10)).rejects.toThrow(/my mind|stock.take failed/)
    await right.query('update account set balance = balance + 1')
    expect(await books()).toEqual([100, 101, 0])
  })

  it('refuses a second call at once, and the first is rolled back', async () => {
    const { buy, service, books, buyer } = await open({ lockTimeoutMs: 3_000 })
    await expect(buy((tx) => service.in(tx).open(2))).rejects.toMatchObject({ code: 'TX_NESTED' })
    expect(await books()).toEqual(UNTOUCHED)
    expect(buyer.problems).toEqual([])
  })

  it('is joined by a nested run, and refuses a remote branch in a further service', async () => {
    const [{ buy, seller, hooks, right, books }, third] = await Promise.all([open(), open()])
    const further = seller.service('further', third.client)
    hooks.within = (tx) => further.in(tx).take(1)
    await expect(buy()).rejects.toMatchObject({ code: 'TX_NESTED' })
    hooks.within = () => third.client.take(1)
    await expect(buy()).rejects.toMatchObject({ code: 'TX_NO_CALLER' })
    hooks.within = () => seller.run((tx) => add(tx, right, 1))
    await buy(async () => expect(await books()).toEqual([100, 100, 1]))
    await expect.poll(books).toEqual([110, 91, 0])
    expect(await third.books()).toEqual(UNTOUCHED)
  })

  it('lets no second participant of its process prepare for the same call, which would never be completed', async () => {
    const [{ buy, hooks, books }, other] = await Promise.all([open(), open()])
    hooks.within = () => other.provided.take(1)
    await expect(buy()).rejects.toMatchObject({ code: 'TX_NESTED' })
    expect([await books(), await other.books()]).toEqual([UNTOUCHED, UNTOUCHED])
  })

  it('is not prepared by a service that combines two participants, of which one completes branches', async () => {
    const [{ buyer, registry, seller, right, books }, other] = await Promise.all([open(), open()])
    const own = seller.participant(right, { spend: (tx) => add(tx, right, -1) })
    const both = { ...own, ...other.provided }
    const onHandlerFailure = vi.fn()
    await (await serve(registry, { onHandlerFailure })).provide('both', both)
    const service = buyer.service('both', callFrom(registry).service<typeof both>('both'))
    await expect(buyer.run((tx) => service.in(tx).spend())).rejects.toMatchObject({ code: 'TX_NESTED' })
    expect(onHandlerFailure.mock.calls[0][0].error.message).toContain('a service of its own')
    expect([await books(), await other.books()]).toEqual([UNTOUCHED, UNTOUCHED])
  })

  it('publishes only if the caller commits, under the gid of the caller', async () => {
    const topic = { name: 'taken', publish: vi.fn(async (_: string) => {}) }
    const { buy, hooks } = await open({ service: 'stock', topics: [topic] })
    hooks.within = (tx) => tx.publish(topic, tx.gid)
    await expect(buy(() => Promise.reject(REGRET))).rejects.toBe(REGRET)
    let gid = ''
    await buy(async (tx) => {
      gid = tx.gid
    })
    await expect
      .poll(() => topic.publish.mock.calls)
      .toMatchObject([[gid, { headers: { 'fenbu-gid': gid } }]])
  })

  it('is neither begun by a forged name, nor ended without its secret', async () => {
    const { client, part, books } = await open({ lockTimeoutMs: 1 })
    const name = remoteBranchName(GID, 'secret')
    for (const forged of [
      GID,
      `${name}'; --`,
      name.replace('caller', 'c'.repeat(60)),
      `${name.slice(0, -1)}0`,
    ]) {
      const call = client.with({ metadata: { 'fenbu-part': forged } }).take(10)
      await expect(call).rejects.toMatchObject({ code: 'TX_NO_CALLER' })
    }
    await part.take(10)
    await expect(client.fenbuPart('committed', GID, 'guess')).rejects.toMatchObject({ code: 'TX_CONFLICT' })
    await expect(client.fenbuPart('committed', `'`, '')).rejects.toMatchObject({ code: 'OPTION_INVALID' })
    await expect(client.fenbuPart('' as never, GID, 'secret')).rejects.toMatchObject({
      code: 'OPTION_INVALID',
    })
    expect(await books()).toEqual([100, 100, 1])
  })

  it('is not reported as an orphan by the next instance', async () => {
    const { part, startSeller } = await open()
    await part.take(10)
    expect((await startSeller()).seller.problems).toEqual([])
  })

  it.each([
    ['commit', 'has committed.*--steps-resolved'],
    ['abort', 'was lost or rolled back.*--steps-resolved'],
  ] as const)('is reported if an operator made it %s against the decision', async (decision, problem) => {
    const { buy, buyer, targets } = await open()
    const run = buy(async () => {
      await endRemoteBranch(targets, (await listInDoubt(targets))[0]!.gid, decision)
      if (decision === 'commit') throw REGRET
    })
    await expect(run).rejects.toMatchObject(decision === 'commit' ? REGRET : { code: 'TX_PART_FORGOTTEN' })
    expect(buyer.problems).toEqual([expect.stringMatching(`TX_PART_FORGOTTEN.*${problem}`)])
  })
})
