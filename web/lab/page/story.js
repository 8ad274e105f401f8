import { change, find, make, repeat } from './dom.js'
import { words } from './words.js'

const LINES_MAX = 12
/** What leaders and followers say when they have nothing to say. */
const SMALL_TALK = new Set(['HeartbeatAck'])

/** What a message says, as its sender would say it. */
export function speech(message) {
  const { says, newTerm } = words()
  if (message.type === 'AppendEntries') {
    const texts = message.entries.map(({ type, data }) => (type === 'data' ? valueIn(data) : newTerm))
    return says.AppendEntries(texts.join(', '))
  }
  return (says[message.type] ?? (() => message.type))(message.matchIndex)
}

export function isSmallTalk({ type, entries }) {
  return SMALL_TALK.has(type) || (type === 'AppendEntries' && entries.length === 0)
}

/** One sentence for each moment that is worth one; what one says to several is one sentence. */
function sentencesOf({ events }, machines) {
  const { happened } = words()
  const heard = new Map()
  const sentences = []
  for (const { type, node, from, to, message, takesMicros, outcome, fault, unit } of events) {
    const machine = machines[node]
    if (type === 'sent') {
      if (isSmallTalk(message)) continue
      const tell = takesMicros === undefined ? happened.lost : happened.said
      const key = `${from} ${tell === happened.lost} ${speech(message)}`
      if (!heard.has(key)) {
        const listeners = []
        heard.set(key, listeners)
        sentences.push(() => tell(machines[from], listeners.join(words().and), speech(message)))
      }
      heard.get(key).push(machines[to])
    } else if (type === 'answered') sentences.push(() => happened[outcome])
    else if (type === 'durable') {
      const kept = namesIn(unit)
      if (kept !== '') sentences.push(() => happened.durable(machine, kept))
    } else if (fault?.kind === 'partition') sentences.push(() => happened.cut)
    else if (type in happened) sentences.push(() => happened[type](machine))
  }
  return sentences.map((tell) => tell())
}

/** By frame and language: a story is told again at every event. */
const told = new WeakMap()

function textOf(frame, machines) {
  const known = told.get(frame)
  if (known?.machines === machines) return known.text
  const text = sentencesOf(frame, machines).join('; ')
  told.set(frame, { machines, text })
  return text
}

/** What a write holds, as it is called on the machines; empty if it is not shown there. */
function namesIn({ records, write }) {
  const { record, newTerm, vote } = words()
  if (records) return records.map(({ type }) => record[type] ?? '').join('')
  if (!write) return ''
  const texts = write.entries.map(({ type, data }) => (type === 'data' ? valueIn(data) : newTerm))
  return texts.length > 0 ? texts.join(', ') : vote
}

/**
 * What happened last up to an event, the newest first; what is said again and again is one line. Each leads back to its
 * instant.
 */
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
