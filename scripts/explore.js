// `npm run explore -- --help`: visits every state that a protocol's cores can reach within bounds.
import { parseArgs } from 'node:util'
import { MODELS } from '../dist/models/index.js'
import { ClusterSystem, describePath, Explorer } from '../dist/sim/index.js'

const STATES_AT_ONCE = 100
const PROGRESS_EVERY_MS = 5_000
const EXPLORED = MODELS.filter(({ exploration }) => exploration)

const HELP = `npm run explore -- --protocol NAME [options]

  --protocol NAME  one of:
${EXPLORED.map(({ name, about }) => `                     ${name}: ${about}`).join('\n')}
  --bounds LIST    how often things may happen on one way, such as waits=3,crashes=2; by default
${EXPLORED.map(({ name, exploration }) => `                     ${name}: ${listed(exploration.bounds)}`).join('\n')}
  --depth N        how many things may happen on one way (no bound)
  --states N       stop soon after so many states (no bound)
  --find WORDS     tell a shortest way to what the model saw, such as "${EXPLORED[0].exploration.goals[0]}"
  --json           only the last line, as JSON

Ends with 1 if something was violated, or if everything was visited and something that must be seen was not.`

const { values } = parseArgs({
  options: {
    protocol: { type: 'string' },
    bounds: { type: 'string', default: '' },
    depth: { type: 'string' },
    states: { type: 'string' },
    find: { type: 'string' },
    json: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
if (values.help) console.log(HELP)
else explore()

function explore() {
  const model = EXPLORED.find(({ name }) => name === values.protocol)
  if (!model) return refuse(`--protocol is ${values.protocol ?? 'missing'}`)
  const bounds = boundsFrom(values.bounds, model.exploration.bounds)
  const depthMax = wholeNumber('depth', values.depth)
  const statesMax = wholeNumber('states', values.states)
  const { goals } = model.exploration
  if (values.find !== undefined && !goals.includes(values.find))
    return refuse(`--find is "${values.find}"; ${model.name} sees: ${goals.join(', ')}`)

  const startedMs = performance.now()
  const system = new ClusterSystem(model, bounds)
  const explorer = new Explorer(system, depthMax)
  const isWanted = () => explorer.states < statesMax && explorer.pathTo(values.find) === undefined
  for (let toldMs = startedMs; explorer.advance(STATES_AT_ONCE) && isWanted(); ) {
    if (performance.now() - toldMs < PROGRESS_EVERY_MS) continue
    toldMs = performance.now()
    console.error(`${explorer.states} states, depth ${explorer.depth}, ${explorer.waiting} to look at`)
  }
  report(model, bounds, system, explorer, (performance.now() - startedMs) / 1000)
}

function report(model, bounds, system, explorer, seconds) {
  const { states, transitions, depth, waiting, violation, unseen } = explorer
  const isComplete = waiting === 0 && violation === undefined
  if (!values.json) {
    console.log(
      `${model.name} with ${listed(bounds)}: ${states} states${isComplete ? ', all there are' : ''}`,
    )
    if (unseen.length > 0) console.log(`not seen: ${unseen.join(', ')}`)
    const found = explorer.pathTo(values.find)
    if (found) console.log(`"${values.find}" is seen after:\n${describePath(system, found)}`)
    if (violation)
      console.log(`VIOLATED "${violation.reason}" after:\n${describePath(system, violation.path)}`)
  }
  const violations = violation ? [violation.reason] : []
  console.log(
    JSON.stringify({
      protocol: model.name,
      states,
      depth,
      violations,
      seconds: round(seconds),
      transitions,
      complete: isComplete,
      unseen,
    }),
  )
  process.exitCode = violation || (isComplete && unseen.length > 0) ? 1 : 0
}

function boundsFrom(text, defaults) {
  const bounds = { ...defaults }
  for (const part of text.split(',').filter(Boolean)) {
    const [name, value] = part.split('=')
    if (!(name in defaults)) refuse(`--bounds has no ${name}, only ${Object.keys(defaults).join(', ')}`)
    bounds[name] = wholeNumber(`bounds ${name}`, value)
  }
  return bounds
}

function listed(bounds) {
  return Object.entries(bounds)
    .map(([name, value]) => `${name}=${value}`)
    .join(',')
}

function wholeNumber(name, text) {
  const value = text === undefined ? Number.POSITIVE_INFINITY : Number(text)
  if (text !== undefined && (!Number.isSafeInteger(value) || value < 0)) refuse(`--${name} is ${text}`)
  return value
}

function round(seconds) {
  return Math.round(seconds * 1000) / 1000
}

function refuse(reason) {
  console.error(`${reason}\n\n${HELP}`)
  process.exit(2)
}
