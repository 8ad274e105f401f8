import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { expect, expectTypeOf, it, onTestFinished, vi } from 'vitest'
import { type Client, defineService, type ServiceOf, type StandardSchema } from '../../src/rpc/index.ts'
import { mockService } from '../../src/testing/index.ts'
import { connect, openSqlite } from '../../src/transaction/index.ts'

interface Flights {
  reserve(seat: string): Promise<number>
  release(seat: string): void
  seats(): AsyncIterable<string>
}

it('works in the action and the compensation of a saga', async () => {
  const folder = mkdtempSync(`${tmpdir()}/fenbu-mock-`)
  const bookings = await openSqlite(`sqlite:${folder}/bookings.db`)
  const transactions = await connect({ log: `sqlite:${folder}/log.db`, databases: { bookings } })
  onTestFinished(async () => {
    await transactions.close()
    await bookings.close()
    rmSync(folder, { recursive: true })
  })
  const flights = mockService<Flights>({ reserve: () => 7, release: vi.fn() })
  const reserve = transactions.step('reserve', {
    action: (seat: string, call) => flights.with(call).reserve(seat),
    cancel: (seat, call) => flights.with(call).release(seat),
  })

  const booking = transactions.run(async (tx) => {
    throw new Error(`ticket ${await tx.call(reserve, '1A')} is not paid`)
  })
  await expect(booking).rejects.toThrow('ticket 7 is not paid')
  expect(flights.release).toHaveBeenCalledExactlyOnceWith('1A')
})

it('returns promises and streams as a proxy does, also for the methods of a class', async () => {
  class FullFlight {
    readonly #seats = ['1A']
    reserve(): number {
      throw new Error('sold out')
    }
    async *seats(): AsyncIterable<string> {
      yield* this.#seats
    }
  }
  const flights = await Promise.resolve(mockService<Flights>(new FullFlight()))
  await expect(flights.reserve('1A')).rejects.toThrow('sold out')
  const seats: string[] = []
  for await (const seat of flights.seats()) seats.push(seat)
  expect(seats).toEqual(['1A'])
})

it('has the types of the service', async () => {
  expectTypeOf(mockService<Flights>({})).toEqualTypeOf<Client<Flights>>()
  mockService<Flights>({ reserve: async (seat) => seat.length })
  // @ts-expect-error The result has another type.
  mockService<Flights>({ reserve: () => 'seven' })
  // @ts-expect-error The parameter has another type.
  mockService<Flights>({ reserve: (seat: number) => seat })
  // @ts-expect-error The service has no such method.
  mockService<Flights>({ book: () => 7 })
  // @ts-expect-error The methods are missing.
  expect(() => mockService<Flights>()).toThrow(expect.objectContaining({ code: 'OPTION_INVALID' }))

  const number: StandardSchema<number, number> = {
    '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value: Number(value) }) },
  }
  const prices = defineService('prices', { methods: { double: { input: [number], output: number } } })
  type Prices = ServiceOf<typeof prices.methods>
  expect(await mockService<Prices>({ double: (price) => price * 2 }).double(2)).toBe(4)
  // @ts-expect-error The result has another type.
  mockService<Prices>({ double: () => 'four' })
})
