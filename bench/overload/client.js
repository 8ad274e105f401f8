// The callers of one case. Each message names a loop to run, and is answered with its result.
import { CASES } from './cases.js'
import { capacityOf, openLoop } from './load.js'

const [name, url, address] = process.argv.slice(2)
const { stack, options } = CASES[name]
const { dial } = await import(`./stacks/${stack}.js`)
const call = await dial({ url, address, options })

let lastId = 0
async function checkedCall() {
  const id = ++lastId
  const reply = await call(id)
  if (reply !== id) throw new Error('wrong reply')
}

const LOOPS = { closed: capacityOf, open: openLoop }
process.on('message', async ({ loop, ...plan }) => process.send(await LOOPS[loop](checkedCall, plan)))
process.once('disconnect', () => process.exit())
process.send('ready')
