import { execFile } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'

const SHOWN = /(npm run transactions -- (\w+)\n```\n\n```text\n)[^`]*/g

it('the transaction guide shows the output of its commands (-u updates it)', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['scripts/transactions.js'])
  const printed = new Map([...stdout.matchAll(/^# (\w+)\n([^#]+)/gm)].map(([, name, text]) => [name, text]))
  for (const folder of ['docs/guide/transaction', 'docs/zh-CN/guide/transaction']) {
    const shown: string[] = []
    for (const file of readdirSync(folder)) {
      const page = resolve(folder, file)
      const text = readFileSync(page, 'utf8')
      shown.push(...[...text.matchAll(SHOWN)].map(([, , name]) => name!))
      await expect(text.replace(SHOWN, (_, head, name) => head + printed.get(name))).toMatchFileSnapshot(page)
    }
    expect(shown.sort()).toEqual([...printed.keys()].sort())
  }
})
