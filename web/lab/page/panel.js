import { CARDS } from './cards.js'
import { Diagram } from './diagram.js'
import { change, changeMarked, make, repeat } from './dom.js'
import { Stage } from './stage.js'
import { showStory } from './story.js'
import { words } from './words.js'

/** One scene on the page: its caption, cluster view, space-time diagram and event log. */
export class Panel {
  #title = make('h3')
  #steps = make('ol.steps')
  #caption = make('p.caption', { role: 'status' })
  #return = make('button.plain', { type: 'button' })
  #invariants = make('p.pill')
  #logTitle = make('summary')
  #story = make('ol.story')
  #save = make('button.plain', { type: 'button' })
  #replay = make('p.quiet', {}, this.#save, ' ', make('span'), ' ', make('code'))
  #stage
  #diagram
  #goTo
  #run
  #texts
  #names
  /** The frame shown by the cards and the event log, which change less often than messages move. */
  #frame
  /** The number of active faults at that time. A link is restored without a frame. */
  #faultCount

  /** `act(action, nodes)` receives the user's faults and requests. */
  constructor(sceneRun, { act, returnToScript, goTo }) {
    const { scene, plan, steps } = sceneRun
    this.#goTo = goTo
    this.#stage = new Stage(scene, plan.nodes, act)
    this.#diagram = new Diagram(goTo)
    this.#save.addEventListener('click', () => download(this.#run.plan))
    this.#return.addEventListener('click', returnToScript)
    this.element = make(
      'section.scene',
      {},
      make(
        'div.guide',
        {},
        make('div.heading', {}, this.#title, this.#steps, this.#invariants, this.#return),
        this.#caption,
      ),
      this.#stage.element,
      this.#diagram.element,
      make(
        'details',
        { open: steps.length === 0 || scene.explain !== undefined },
        this.#logTitle,
        this.#story,
        this.#replay,
      ),
    )
  }

  /** `texts` are the title and the captions of a guided scene. */
  setRun(sceneRun, texts) {
    const { scene, plan, steps, firstActionMicros, spaceTime } = sceneRun
    this.#run = sceneRun
    this.#texts = texts
    this.#names = words().nodes[CARDS[scene.kind].names].slice(0, plan.nodes)
    this.#frame = undefined
    change(this.#title, { hidden: !texts?.title }, texts?.title ?? '')
    change(this.#steps, { hidden: steps.length === 0, 'aria-label': words().steps })
    const isChanged = steps.length > 0 && Number.isFinite(firstActionMicros)
    change(this.#return, { hidden: !isChanged }, words().returnToScript)
    change(this.#logTitle, {}, words().story)
    change(this.#replay, { hidden: scene.isLabOnly })
    change(this.#save, {}, words().save)
    change(this.#replay.children[1], {}, words().saveAbout)
    change(this.#replay.children[2], {}, `npm run sim -- --protocol ${plan.protocol} --replay run.json`)
    this.#diagram.draw(spaceTime, this.#names)
  }

  show(atMicros, isPlaying) {
    const { scene, plan, playback, steps, firstActionMicros, stopMicros } = this.#run
    const frame = playback.frame(playback.frameAt(atMicros))
    const { violation } = playback
    const isViolated = violation !== undefined && Math.round(violation.atMs * 1000) <= atMicros
    const faults = plan.faults.filter(({ atMs, forMs }) => isWithin(atMicros, atMs, forMs))
    if (frame !== this.#frame || faults.length !== this.#faultCount) {
      this.#frame = frame
      this.#faultCount = faults.length
      const latestEvent = showStory(this.#story, this.#run, atMicros, this.#names, this.#goTo)
      // A scene without steps has its last event as its caption.
      if (steps.length === 0) changeMarked(this.#caption, latestEvent)
    }
    if (steps.length > 0) this.#showSteps(atMicros, atMicros >= firstActionMicros)
    this.#stage.show(frame, atMicros, faults, this.#names, scene.labels)
    this.#stage.setDisabled(atMicros >= stopMicros)
    this.#diagram.show(atMicros)
    // Screen readers cannot keep up with a playing run.
    change(this.#caption, { 'aria-live': isPlaying ? 'off' : 'polite' })
    const rule = words().invariants[violation?.invariant] ?? violation?.invariant
    const text = isViolated ? words().violated(rule) : words().holds
    change(this.#invariants, { 'data-holds': !isViolated }, text)
  }

  /** Marks the last step that was reached, and shows its caption while the run follows the script. */
  #showSteps(atMicros, hasLeftScript) {
    const { steps } = this.#run
    const current = hasLeftScript ? undefined : steps.findLast((step) => step.atMicros <= atMicros)
    repeat(
      this.#steps,
      steps,
      () => {
        const button = make('button', { type: 'button' })
        button.addEventListener('click', () => this.#goTo(Number(button.dataset.at)))
        return make('li', {}, button)
      },
      ({ firstChild: button }, step, place) => {
        const attributes = {
          'data-at': step.atMicros,
          'data-passed': step.atMicros <= atMicros,
          'aria-current': step === current && 'step',
          disabled: step.atMicros === undefined,
          title: this.#texts.steps[step.name].replaceAll('`', ''),
        }
        change(button, attributes, String(place + 1))
      },
    )
    const caption = current ? this.#texts.steps[current.name] : words().beforeSteps
    changeMarked(this.#caption, hasLeftScript ? words().leftScript : caption)
  }
}

function isWithin(atMicros, fromMs, forMs) {
  return Math.round(fromMs * 1000) <= atMicros && atMicros < Math.round((fromMs + forMs) * 1000)
}

/** Saves a plan as a file for `npm run sim -- --replay`. */
function download(plan) {
  const href = URL.createObjectURL(
    new Blob([`${JSON.stringify(plan, undefined, 2)}\n`], { type: 'application/json' }),
  )
  make('a', { href, download: 'run.json' }).click()
  URL.revokeObjectURL(href)
}
