// The short form: two events in a fixed order, on PostgreSQL and one RabbitMQ node alone. Afterwards each check is shown to fail.
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { firstSeed } from '../effort.ts'
import { allProblems, withChannel } from './checks.ts'
import { Customer } from './customer.ts'
import { DAY_MS, type Day, operate, recovery, startDay } from './day.ts'
import { DEPLOY, FAILOVER } from './events.ts'
import { buildReleases } from './releases.ts'
import { waitFor } from './wait-for.ts'

const folder = mkdtempSync(join(tmpdir(), 'fenbu-production-'))
const stops = []
let day: Day

beforeAll(async () => {
  day = await startDay('short', await buildReleases(folder, 'local'), 'local', 'PostgreSQL', (stop) =>
    stops.push(stop),
  )
}, DAY_MS)

afterAll(async () => {
  for (const stop of stops.toReversed()) await stop()
  rmSync(folder, { recursive: true, force: true })
})

// The failover comes first, so that the leases that it leaves expire during the deploy.
it('the reference application gets through a failover and a rolling deploy', { timeout: DAY_MS }, () =>
  operate(day, firstSeed, [FAILOVER, DEPLOY]),
)

describe('after the workers have stopped, the checks report', () => {
  async function expectReport(problem: string, damage: () => unknown): Promise<void> {
    expect((await allProblems(day)).join('\n')).not.toContain(problem)
    await damage()
    expect((await allProblems(day)).join('\n')).toContain(problem)
  }

  // Nothing is repaired, so no row may cause the problem of a later one.
  it.each([
    ['of mouse instead of', 'stock', `update items set pieces = pieces - 1 where name = 'mouse'`],
    ['has no delivery', 'delivery', 'delete from deliveries where id = (select min(id) from deliveries)'],
    ['is not booked', 'delivery', 'update deliveries set "trackingNumber" = null'],
    [
      'a surplus delivery',
      'delivery',
      'insert into deliveries ("orderId") select "orderId" from deliveries limit 1',
    ],
    ['is not recorded', 'orders', `update orders set "paymentId" = 'another' where customer = 'traced'`],
    ['is not released', 'orders', `update orders set status = 'unpaid' where status = 'released'`],
    ['is version 2, stuck', 'orders', `update fenbu_workflow set state = 'stuck' where version = 2`],
    ['has no order', 'orders', `update fenbu_workflow set id = 'x' || id where version = 2`],
    ['has 2 reports', 'orders', 'insert into reports (at, "paidOrders") select at, 0 from reports'],
    ['was not scheduled', 'orders', `insert into reports (at, "paidOrders") values ('2000-01-01', 0)`],
    ['has no run', 'orders', `delete from fenbu_workflow where name = 'report'`],
    ['never acknowledged', 'orders', `insert into orders values (gen_random_uuid(), 'stranger', 'lamp', 1)`],
    ['has a second order', 'orders', `insert into orders values (gen_random_uuid(), 'traced', 'lamp', 1)`],
    ['is lost or changed', 'orders', `delete from orders where customer = 'traced'`],
    ['stuck in fenbu_saga', 'log', `insert into fenbu_saga (gid, steps, begun_ms) values ('left', '[]', 0)`],
  ])('"%s" after a change in the database %s', (problem, database, statement) =>
    expectReport(problem, () => day.engines.sql(database, statement)),
  )

  it('a dead letter', () =>
    expectReport('bookings.dead holds 1', () =>
      withChannel(day, (channel) => {
        channel.sendToQueue('bookings.dead', Buffer.from('{}'))
        return channel.waitForConfirms()
      }),
    ))

  it('a consumer that runs in another trace', () =>
    expectReport('the trace lacks the consumer', () => {
      const spans = readFileSync(day.spansFile, 'utf8')
      writeFileSync(
        day.spansFile,
        spans.replace(/"traceId":"\w+"(?=.*"process [^"]*order\.paid)/g, '"traceId":"1"'),
      )
    }))

  it('a request that fails during a planned event, although its client retries', () =>
    expectReport(`a request failed during ${DEPLOY.name}`, () => {
      const failures = day.journal.failures.length
      day.journal.period = DEPLOY
      const retrying = day.clients.customer('late').logIn()
      retrying.catch(() => undefined)
      return waitFor('a refused connection', () => day.journal.failures.length > failures)
    }))

  it('a login that is answered with 404', () =>
    expectReport('a wrong answer', async () => {
      const server = createServer((_, response) => response.writeHead(404).end()).listen(0, '127.0.0.1')
      onTestFinished(() => void server.close())
      await once(server, 'listening')
      await new Customer('lost', server.address().port, day.journal, AbortSignal.abort()).logIn()
    }))

  it('a worker that ends by itself', () =>
    expectReport('a crash', () => {
      day.deployment.use(join(folder, 'missing'))
      return expect(day.deployment.start(0)).rejects.toThrow('before it was ready')
    }))

  it('too few orders after an event', () => expect(recovery(day, 100)).rejects.toThrow('100 orders after'))
})
