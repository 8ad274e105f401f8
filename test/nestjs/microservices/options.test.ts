import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { FenbuTransport } from '../../../src/nestjs/microservices/index.ts'

const create = (options) => () => new FenbuTransport({ url: 'amqp://127.0.0.1', queue: 'orders', ...options })

it("refuses each unsupported option in Nest's declaration of Transport.RMQ by name", () => {
  const types = readFileSync(
    'node_modules/@nestjs/microservices/interfaces/microservice-configuration.interface.d.ts',
    'utf8',
  )
  const names = /interface RmqOptions.*?\n}/s.exec(types)[0].match(/(?<=^ {8})\w+(?=\?:)/gm)
  expect(names).toContain('prefetchCount')
  for (const name of names.filter((name) => !['queue', 'noAck', 'serializer', 'deserializer'].includes(name)))
    expect(create({ [name]: true })).toThrow(`"${name}" of Transport.RMQ is not supported`)
})

it('explains the defaults of Nest that a literal translation would miss', () => {
  expect(create({ prefetchCount: 1 })).toThrow('noAck is false; otherwise remove it')
  expect(create({ exchange: 'orders' })).toThrow("exchangeType: 'topic'")
})

it.each([
  ['url', undefined, 'OPTION_INVALID'],
  ['queue', '', 'OPTION_INVALID'],
  ['noAck', 'false', 'OPTION_INVALID'],
  ['durable', 1, 'OPTION_INVALID'],
  ['serializer', {}, 'OPTION_INVALID'],
  ['deserializer', null, 'OPTION_INVALID'],
  ['ordered', true, 'OPTION_UNKNOWN'],
])('refuses %s: %o', (name, value, code) => {
  expect(create({ [name]: value })).toThrow(
    expect.objectContaining({ code, message: expect.stringContaining(name) }),
  )
})
