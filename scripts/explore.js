// `npm run explore -- --help`: checks a protocol exhaustively, within bounds.
import { parseArgs } from 'node:util'
import { MODELS } from '../build/sim/models/index.js'
import { ClusterSystem, describePath, Explorer } from '../build/sim/simulator/index.js'

const STATES_AT_ONCE = 100
const PROGRESS_EVERY_MS = 5_000
const EXPLORED = MODELS.filter(({ exploration }) => exploration)

const HELP = `npm run explore -- --protocol NAME [options]

  --protocol NAME  one of:
${EXPLORED.map(({ name, about }) => `                     ${name}: ${about}`).join('\n')}
  --bounds LIST    maximum actions of each kind on a path, such as waits=3,crashes=2; defaults:
${EXPLORED.map(({ name, exploration }) => `                     ${name}: ${listed(exploration.bounds)}`).join('\n')}
  --depth N        maximum length of a path (default: unlimited)
  --states N       stop soon after N states (default: unlimited)
  --find WORDS     print a shortest path to a coverage goal, such as "${EXPLORED[0].exploration.goals[0]}"
  --json           print only the JSON summary

Exits with 1 on a violation, or if a complete search missed a coverage goal.`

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
    return refuse(`--find is "${values.find}"; ${model.name} has the goals: ${goals.join(', ')}`)

  const startedMs = performance.now()
  const system = new ClusterSystem(model, bounds)
  const explorer = new Explorer(system, depthMax)
  const isWanted = () => explorer.states < statesMax && explorer.pathTo(values.find) === undefined
  for (let reportedMs = startedMs; explorer.advance(STATES_AT_ONCE) && isWanted(); ) {
    if (performance.now() - reportedMs < PROGRESS_EVERY_MS) continue
    reportedMs = performance.now()
    console.error(`${explorer.states} states, depth ${explorer.depth}, ${explorer.waiting} queued`)
  }
  report(model, bounds, system, explorer, (performance.now() - startedMs) / 1000)
}

function report(model, bounds, system, explorer, seconds) {
  const { states, transitions, depth, waiting, violation, unseen } = explorer
  const isComplete = waiting === 0 && violation === undefined
  if (!values.json) {
    console.log(`${model.name} with ${listed(bounds)}: ${states} states${isComplete ? ', complete' : ''}`)
    if (unseen.length > 0) console.log(`goals not reached: ${unseen.join(', ')}`)
    const found = explorer.pathTo(values.find)
    if (found) console.log(`"${values.find}" is reached after:\n${describePath(system, found)}`)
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
