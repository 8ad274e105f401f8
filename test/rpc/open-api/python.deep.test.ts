import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { condaPrefix } from '../../interop/conda.ts'
import { openShop, TOKEN } from './shop.ts'

const CLIENT = `
import json, sys
from shop import AuthenticatedClient
from shop.api.order import order_buy, order_find, order_watch
from shop.api.stock import stock_catalogue, stock_restock
from shop.models import StockRestockBody

client = AuthenticatedClient(base_url=sys.argv[1], token=sys.argv[2])
bought = order_buy.sync(client=client, body=["HHKB键盘", 2], idempotency_key="cart-1")
refused = order_buy.sync(client=client, body=["HHKB键盘", 2])
stock_restock.sync_detailed(client=client, body=StockRestockBody(item="HHKB键盘", quantity=1))
print(json.dumps({
    "bought": [type(bought).__name__, bought.id, bought.quantity],
    "refused": [type(refused).__name__, refused.details.left],
    "again": order_buy.sync(client=client, body=["HHKB键盘"]).quantity,
    "unknown": type(order_buy.sync(client=client, body=["pen"])).__name__,
    "invalid": order_buy.sync(client=client, body=[1]).code,
    "missing": order_find.sync(client=client, body=["cart-2"]),
    "item": stock_catalogue.sync(client=client).children[0].name,
    "lines": len(order_watch.sync(client=client, body=["cart-1"]).splitlines()),
}))
`

it('a generated Python client calls the shop', async () => {
  const { url, folder } = await openShop()
  const bin = join(folder, 'venv/bin')
  // The generator formats its output with ruff, which it finds on the PATH.
  const env = { ...process.env, PATH: `${bin}:${process.env.PATH}` }
  const run = (file, ...args) => promisify(execFile)(file, args, { cwd: folder, env })

  await run(join(condaPrefix('python'), 'bin/python'), '-m', 'venv', 'venv')
  await run('pip', 'install', 'openapi-python-client==0.29.1')
  const options = ['--path', 'openapi.json', '--meta', 'none', '--output-path', 'shop', '--fail-on-warning']
  await run('openapi-python-client', 'generate', ...options)
  const { stdout } = await run('python', '-c', CLIENT, url, TOKEN)

  expect(JSON.parse(stdout)).toEqual({
    bought: ['Order', 'cart-1', 2],
    refused: ['ShopSoldOut', 1],
    again: 1,
    unknown: 'ShopUnknownItem',
    invalid: 'RPC_INPUT_INVALID',
    missing: null,
    item: 'HHKB键盘',
    lines: 3,
  })
}, 600_000)
