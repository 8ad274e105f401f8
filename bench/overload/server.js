// The server of one case. Its first message is its address.
import { CASES } from './cases.js'

const [name, url, directory] = process.argv.slice(2)
const { stack, options } = CASES[name]
const { serve } = await import(`./stacks/${stack}.js`)

process.once('disconnect', () => process.exit())
process.send(await serve({ url, directory, options }))
