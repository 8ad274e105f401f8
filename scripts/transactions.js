// `npm run transactions -- [xa] [key] [saga] [tcc] [message]`: what each kind of transaction survives, and what it does not.
// Real SQLite files and real processes; the pages in docs/guide/transaction show the output.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SCENES } from './transactions/scenes.js'
import { Shop } from './transactions/shop.js'

const known = Object.keys(SCENES)
const names = process.argv.length > 2 ? process.argv.slice(2) : known
if (!names.every((name) => known.includes(name))) {
  console.error(`Usage: npm run transactions -- ${known.map((name) => `[${name}]`).join(' ')}`)
  process.exit(2)
}

for (const name of names) {
  if (names.length > 1) console.log(`# ${name}`)
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-transactions-'))
  const shop = await Shop.open(folder)
  try {
    await shop.furnish()
    await SCENES[name](shop)
  } finally {
    await shop.close()
    rmSync(folder, { recursive: true })
  }
}
