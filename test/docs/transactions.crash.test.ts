import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'

const SHOWN = /(npm run transactions -- (\w+)\n```\n\n```text\n)[^`]*/g

it('the guide to transactions shows what its commands print; -u pastes it', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['scripts/transactions.js'])
  const printed = new Map([...stdout.matchAll(/^# (\w+)\n([^#]+)/gm)].map(([, name, text]) => [name, text]))
  for (const page of ['docs/guide/transaction.md', 'docs/zh-CN/guide/transaction.md']) {
    const text = readFileSync(page, 'utf8')
    expect([...text.matchAll(SHOWN)].map(([, , name]) => name).sort()).toEqual([...printed.keys()].sort())
    await expect(text.replace(SHOWN, (_, head, name) => head + printed.get(name))).toMatchFileSnapshot(
      resolve(page),
    )
  }
})
