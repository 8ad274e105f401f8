// A provider that can be restarted at any time. Each response identifies its process, and it records each call in a file. On
// SIGTERM it closes its application, as any program would.
import { appendFileSync } from 'node:fs'
import { connect } from '../../dist/index.js'

const [url, ran] = process.argv.slice(2)
const app = await connect(url, { registry: { cacheFolder: false } })
await app.provide('counter', {
  async add(n) {
    appendFileSync(ran, `${n}\n`)
    // Work that takes a while, so that some is always in flight, and no processor is kept from those that start.
    await new Promise((resolve) => setTimeout(resolve, 8 + (n % 16)))
    return { n, pid: process.pid }
  },
})
process.once('SIGTERM', async () => {
  await app.close()
  process.exit(0)
})
process.send('ready')
