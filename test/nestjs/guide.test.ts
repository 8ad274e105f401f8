import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { codeBlocks } from '../docs/markdown.ts'

it.each([
  'delivery/delivery.module',
  'delivery/delivery.service',
  'orders/orders.module',
  'orders/orders.service',
  'stock/stock.service',
])('the guide shows %s of the example as it is', (name) => {
  const source = readFileSync(`examples/nestjs/src/${name}.ts`, 'utf8').trim()
  expect(codeBlocks('docs/guide/nestjs.md').map(({ code }) => code)).toContain(source)
})
