import { CARDS } from './cards.js'
import { change, make, repeat } from './dom.js'
import { words } from './words.js'

const LINES_MAX = 12

/**
 * Renders the event log up to an instant, newest first, with repeats merged. Each line links to its instant. Returns the
 * newest line.
 */
export function showStory(list, sceneRun, untilMicros, names, goTo) {
  const lines = new Map()
  for (const line of linesUntil(sceneRun, untilMicros, names)) {
    const newer = lines.get(line.text)
    if (newer) newer.times++
    else if (line.text !== '') lines.set(line.text, { ...line, times: 1 })
    if (lines.size === LINES_MAX) break
  }
  repeat(
    list,
    [...lines.values()],
    () => {
      const line = make('li', {}, make('button', { type: 'button' }), make('span'))
      line.firstChild.addEventListener('click', () => goTo(Number(line.dataset.at)))
      return line
    },
    (line, { atMicros, text, times, isReason }) => {
      change(line, { 'data-at': atMicros, 'data-reason': isReason })
      change(line.children[0], {}, (atMicros / 1000).toFixed(1))
      change(line.children[1], {}, times === 1 ? text : `${text} × ${times}`)
    },
  )
  return lines.keys().next().value ?? ''
}

/** Yields a line for each frame and each restored link, newest first. The end of a fault has no frame of its own. */
function* linesUntil({ scene, plan, playback }, untilMicros, names) {
  const restorations = plan.faults
    .filter(({ kind }) => kind === 'partition')
    .map(({ atMs, forMs, nodes, others }) => ({
      atMicros: Math.round((atMs + forMs) * 1000),
      text: words().happened.restored(names[nodes[0]], names[others[0]]),
    }))
    .filter(({ atMicros }) => atMicros <= untilMicros)
    .sort((a, b) => a.atMicros - b.atMicros)

  for (let number = playback.frameAt(untilMicros); number >= 0; number--) {
    const frame = playback.frame(number)
    while (restorations.at(-1)?.atMicros > frame.atMicros) yield restorations.pop()
    const isReason = scene.labels.remarks(frame).length > 0
    yield { atMicros: frame.atMicros, text: textOf(frame, scene, names), isReason }
  }
}

/** Cache by frame and language, since the event log is rebuilt at every event. */
const cache = new WeakMap()

function textOf(frame, scene, names) {
  const known = cache.get(frame)
  if (known?.names === names) return known.text
  const text = sentencesOf(frame, scene, names).join('; ')
  cache.set(frame, { names, text })
  return text
}

/** One sentence per notable event of a frame. A broadcast is one sentence. */
function sentencesOf(frame, { kind, labels }, names) {
  const { happened, remarks } = words()
  const receivers = new Map()
  const sentences = labels.remarks(frame).map(
    ({ node, type, values }) =>
      () =>
        `${names[node]} ${remarks[type](values, names)}`,
  )
  for (const event of frame.events) {
    if (event.type !== 'sent') {
      const sentence = sentenceOf(event, labels, CARDS[kind], names)
      if (sentence) sentences.push(() => sentence)
      continue
    }
    const { from, to, message, takesMicros } = event
    const label = labels.message(message)
    if (label === undefined) continue
    const format = takesMicros === undefined ? happened.lost : happened.sent
    const key = `${from} ${format === happened.lost} ${label}`
    if (!receivers.has(key)) {
      const listeners = []
      receivers.set(key, listeners)
      sentences.push(() => format(names[from], listeners.join(words().and), label))
    }
    receivers.get(key).push(names[to])
  }
  return sentences.map((sentence) => sentence())
}

function sentenceOf({ type, node, operation, outcome, value, fault, unit }, labels, card, names) {
  const { happened, notes } = words()
  switch (type) {
    case 'asked':
      return happened.asked(names[node], labels.request(operation))
    case 'answered':
      return happened.answered(notes[outcome](labels.result?.(value) ?? ''))
    case 'durable': {
      const stored = card.stored?.(unit)
      return stored && happened.durable(names[node], stored)
    }
    case 'fault':
      return happened.faults[fault.kind]?.(names[fault.nodes[0]], names[fault.others?.[0]])
    case 'started':
    case 'died':
      return happened[type](names[node])
    default:
      return undefined
  }
}
