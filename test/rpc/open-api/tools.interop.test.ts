import { execFile } from 'node:child_process'
import { symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { openApi } from '../../../src/rpc/index.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'
import { incomplete, recursive } from './awkward.ts'
import { openShop, TOKEN } from './shop.ts'

const MODULES = resolve('test/interop/node_modules')

const CLIENT = `
import createClient from 'openapi-fetch'
import type { components, paths } from './api.js'

export async function shop(baseUrl: string, token: string) {
  const client = createClient<paths>({ baseUrl, headers: { authorization: 'Bearer ' + token } })
  const params = { header: { 'Idempotency-Key': 'cart-1' } }
  const bought = await client.POST('/order/buy', { body: ['HHKB键盘', 2], params })
  const quantity: number | undefined = bought.data?.quantity

  const refused = await client.POST('/order/buy', { body: ['HHKB键盘', 2] })
  const soldOut = refused.error as components['schemas']['ShopSoldOut']
  const left: number = soldOut.details.left

  await client.POST('/stock/restock', { body: { item: 'HHKB键盘', quantity: 1 } })
  const again = await client.POST('/order/buy', { body: ['HHKB键盘', 2] })
  const missing = await client.POST('/order/find', { body: ['cart-2'] })
  const { data: catalogue } = await client.POST('/stock/catalogue')
  const leaves: number | undefined = catalogue?.children[0]?.children.length
  const watched = await client.POST('/order/watch', { body: ['cart-1'], parseAs: 'text' })
  // @ts-expect-error The quantity is a number.
  const invalid = await client.POST('/order/buy', { body: ['HHKB键盘', true] })

  return {
    bought: [bought.data?.id, quantity],
    refused: [refused.response.status, soldOut.code, left],
    again: again.data?.status,
    missing: missing.data,
    leaves,
    lines: watched.data?.trim().split('\\n').map((line) => Object.keys(JSON.parse(line))[0]),
    invalid: invalid.error?.code,
  }
}
`

async function validated(document) {
  const { Validator } = await thirdPartyPackage('@seriousme/openapi-schema-validator')
  return new Validator().validate(structuredClone(document))
}

it('a public validator accepts the documents, and resolves their references', async () => {
  const { document } = await openShop()
  expect(await validated(document)).toEqual({ valid: true })
  expect(await validated(openApi(incomplete))).toEqual({ valid: true })
  expect(await validated(openApi([]))).toEqual({ valid: true })

  const { Order: _, ...schemas } = document.components.schemas
  expect(await validated({ ...document, components: { schemas } })).toMatchObject({ valid: false })
})

it('recursive schemas check values at every depth', async () => {
  await thirdPartyPackage('ajv')
  const { default: Ajv } = await import(`${MODULES}/ajv/dist/2020.js`)
  const { paths, components } = openApi(recursive)
  const [root, inner, , odd] = Object.values(paths).map(({ post }) => post)
  const accepts = ({ content }, value) =>
    new Ajv({ strict: false }).validate({ ...content['application/json'].schema, components }, value)
  const tree = (value) => ({ value: 1, children: [{ value: 2, children: [{ value, children: [] }] }] })
  const chain = (name) => ({ name: 'a', next: { name: 'b', next: { name } } })
  const cycle = (name) => ({
    code: 'TREE_CYCLE',
    message: '',
    outcome: 'unknown',
    details: { at: chain(name) },
  })
  const declared = { content: { 'application/json': { schema: components.schemas.TreeCycle } } }

  expect([3, 'c'].map((leaf) => accepts(root.requestBody, tree(leaf)))).toEqual([true, false])
  expect([3, 'c'].map((leaf) => accepts(inner.requestBody, [{ tree: tree(leaf) }]))).toEqual([true, false])
  expect([3, 'c'].map((leaf) => accepts(odd.requestBody, [[{ $ref: '', default: tree(leaf) }]]))).toEqual([
    true,
    false,
  ])
  expect([3, 'c'].map((leaf) => accepts(declared, cycle(leaf)))).toEqual([false, true])
})

it('a generated TypeScript client compiles, and calls the shop', async () => {
  await thirdPartyPackage('openapi-fetch')
  const { url, folder } = await openShop()
  const node = (...args) =>
    promisify(execFile)(process.execPath, args, { cwd: folder }).catch(({ stdout, stderr }) =>
      expect.unreachable(stdout + stderr),
    )
  symlinkSync(MODULES, join(folder, 'node_modules'))
  writeFileSync(join(folder, 'client.mts'), CLIENT)
  const compilerOptions = {
    strict: true,
    module: 'nodenext',
    target: 'es2022',
    types: [],
    skipLibCheck: true,
  }
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: ['client.mts'] }))

  await node(`${MODULES}/openapi-typescript/bin/cli.js`, 'openapi.json', '--output', 'api.ts')
  await node(resolve('node_modules/typescript/bin/tsc'))
  const program = `console.log(JSON.stringify(await (await import('./client.mjs')).shop('${url}', '${TOKEN}')))`
  const { stdout } = await node('--input-type=module', '--eval', program)

  expect(JSON.parse(stdout)).toEqual({
    bought: ['cart-1', 2],
    refused: [409, 'SHOP_SOLD_OUT', 1],
    again: 'confirmed',
    missing: null,
    leaves: 0,
    lines: ['message', 'message', 'end'],
    invalid: 'RPC_INPUT_INVALID',
  })
}, 120_000)
