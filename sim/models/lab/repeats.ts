import type { Playback } from '../../simulator/index.ts'
import type { Labels } from './scene.ts'

/**
 * The labels of one run, in which a periodic message counts as a heartbeat while it only repeats the last one on its
 * link. It is shown again after a restart of either node, and when the link fails or recovers.
 */
export function withoutRepeats(labels: Labels, playback: Playback<unknown>, endMicros: number): Labels {
  const { periodic = [] } = labels
  const repeats = new Set<unknown>()
  const latest = new Map<string, string>()
  const starts: number[] = []
  const last = playback.frameAt(endMicros)
  for (let number = 0; number <= last; number++)
    for (const event of playback.frame(number)!.events) {
      if (event.type === 'started') starts[event.node] = number
      if (event.type !== 'sent' || !periodic.includes(event.message.type)) continue
      const { from, to, message, takesMicros } = event
      const label = labels.message(message)
      if (label === undefined) continue
      const link = `${from} ${to} ${message.type}`
      const content = `${label} ${starts[from]} ${starts[to]} ${takesMicros === undefined}`
      if (latest.get(link) === content) repeats.add(message)
      latest.set(link, content)
    }
  return { ...labels, message: (message) => (repeats.has(message) ? undefined : labels.message(message)) }
}
