import { change, find, make, repeat } from './dom.js'
import { words } from './words.js'

const LINES_MAX = 12
/** Heartbeat traffic, which gets no label and no line in the event log. */
const HEARTBEATS = new Set(['HeartbeatAck'])

/** The label of a message. */
export function labelOf(message) {
  const { messages, newTerm } = words()
  if (message.type === 'AppendEntries') {
    const texts = message.entries.map(({ type, data }) => (type === 'data' ? valueIn(data) : newTerm))
    return messages.AppendEntries(texts.join(', '))
  }
  return (messages[message.type] ?? (() => message.type))(message.matchIndex)
}

export function isHeartbeat({ type, entries }) {
  return HEARTBEATS.has(type) || (type === 'AppendEntries' && entries.length === 0)
}

/** One sentence per notable event of a frame. A broadcast is one sentence. */
function sentencesOf({ events }, machines) {
  const { happened } = words()
  const receivers = new Map()
  const sentences = []
  for (const { type, node, from, to, message, takesMicros, outcome, fault, unit } of events) {
    const machine = machines[node]
    if (type === 'sent') {
      if (isHeartbeat(message)) continue
      const format = takesMicros === undefined ? happened.lost : happened.sent
      const key = `${from} ${format === happened.lost} ${labelOf(message)}`
      if (!receivers.has(key)) {
        const listeners = []
        receivers.set(key, listeners)
        sentences.push(() => format(machines[from], listeners.join(words().and), labelOf(message)))
      }
      receivers.get(key).push(machines[to])
    } else if (type === 'answered') sentences.push(() => happened[outcome])
    else if (type === 'durable') {
      const kept = namesIn(unit)
      if (kept !== '') sentences.push(() => happened.durable(machine, kept))
    } else if (fault?.kind === 'partition') sentences.push(() => happened.cut)
    else if (type in happened) sentences.push(() => happened[type](machine))
  }
  return sentences.map((sentence) => sentence())
}

/** Cache by frame and language, since the event log is rebuilt at every event. */
const cache = new WeakMap()

function textOf(frame, machines) {
  const known = cache.get(frame)
  if (known?.machines === machines) return known.text
  const text = sentencesOf(frame, machines).join('; ')
  cache.set(frame, { machines, text })
  return text
}

/** Describes the contents of a write; empty if the cards do not show them. */
function namesIn({ records, write }) {
  const { record, newTerm, vote } = words()
  if (records) return records.map(({ type }) => record[type] ?? '').join('')
  if (!write) return ''
  const texts = write.entries.map(({ type, data }) => (type === 'data' ? valueIn(data) : newTerm))
  return texts.length > 0 ? texts.join(', ') : vote
}

/** Renders the event log up to a frame, newest first, with repeats merged. Each line links to its instant. */
export function showStory(playback, number, machines, goTo) {
  const lines = new Map()
  for (let at = number; at >= 0 && lines.size < LINES_MAX; at--) {
    const frame = playback.frame(at)
    const text = textOf(frame, machines)
    const newer = lines.get(text)
    if (newer) newer.times++
    else if (text !== '') lines.set(text, { atMicros: frame.atMicros, text, times: 1 })
  }
  repeat(
    find('#story'),
    [...lines.values()],
    () => {
      const line = make('li', {}, make('button', { type: 'button' }), make('span'))
      line.firstChild.addEventListener('click', () => goTo(Number(line.dataset.at)))
      return line
    },
    (line, { atMicros, text, times }) => {
      change(line, { 'data-at': atMicros })
      change(line.children[0], {}, (atMicros / 1000).toFixed(1))
      change(line.children[1], {}, times === 1 ? text : `${text} × ${times}`)
    },
  )
  change(find('#now'), {}, lines.keys().next().value ?? '')
}

function valueIn(data) {
  const { value, key } = JSON.parse(new TextDecoder().decode(data))
  return value ?? key
}
