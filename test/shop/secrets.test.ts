import { expect, test } from 'vitest'
import { createTerminal } from '../../examples/shop/src/cli/terminal.ts'
import { readEngines, withoutSecrets } from '../../examples/shop/src/run/engines.ts'

test('--engines takes upper-case schemes, spaces and mariadb:', () => {
  expect(
    readEngines(' ZooKeeper://a:1,[::1]:2/x, AMQP://b?heartbeat=30 ,postgresql://c/d,mariadb://e'),
  ).toEqual({
    coordination: 'zookeeper://a:1,[::1]:2/x',
    mq: 'amqp://b?heartbeat=30',
    databases: { orders: 'postgresql://c/d', stock: 'mariadb://e' },
  })
})

test.each([
  ['mysql://a', 'mysql://a', 'mysql://a'],
  ['mariadb://a', 'mariadb://a', 'mariadb://a'],
  ['mysql://a,postgres://b/c', 'mysql://a', 'postgres://b/c'],
])('--engines %s has the orders at %s and the stock at %s', (text, orders, stock) => {
  expect(readEngines(text)).toEqual({ databases: { orders, stock } })
})

test.each([
  'eureka://u:hunter2@a',
  'eureka://u:hunter/2@a',
  'amqp://u:hunter#2@a',
  'eureka://a?password=hunter2',
  'eureka://a?password=x@hunter2',
])('the password of %s is in no message', (url) => {
  expect(withoutSecrets(`fenbu://a,${url}`)).not.toContain('hunter')
  expect(() => readEngines(url)).toThrow(/^--engines(?!.*hunter)/)
})

test('an unescaped password is reported as such', () => {
  expect(() => readEngines('postgres://u:a/b@db/shop')).toThrow('percent-encode')
})

test('the terminal escapes control characters', () => {
  let text = ''
  const terminal = createTerminal({ write: (chunk) => (text += chunk) })
  terminal.from('order-1', 'a\u001b[2J\rb')
  terminal.warn('c\nd')
  terminal.line('e\u009b')
  expect(text).toMatch(/a\\u001b\[2J\\u000db\n.*c\\u000ad\ne\\u009b\n$/)
})
