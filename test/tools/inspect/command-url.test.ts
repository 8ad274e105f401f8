import { expect, it } from 'vitest'
import { commandUrlOf } from '../../../src/tools/inspect/index.ts'

it.each([
  ['postgres://ann:hunter2@db:5432/shop', 'postgres://ann@db:5432/shop'],
  ['mariadb://ann@db/shop?ssl-mode=REQUIRED', 'mariadb://ann@db/shop?ssl-mode=REQUIRED'],
  [
    'postgres:///shop?host=/run&user=ann&password=hunter2&sslpassword=hunter2&sslmode=require',
    'postgres:///shop?host=/run&user=ann&sslmode=require',
  ],
  ['postgres://ann:hun@ter2@db/shop', 'postgres://ann@db/shop'],
  ['postgres://ann:hun/ter2@db/shop', 'postgres://db/shop'],
  ['consul://hunter2@consul', 'consul://consul'],
  ['sqlite:shop.db', 'sqlite:shop.db'],
])('a command names %s as %s', (url, expected) => {
  expect(commandUrlOf(url)).toBe(expected)
})
