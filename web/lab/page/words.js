import { WORDS } from './dictionary.js'
import { change } from './dom.js'

const KEPT = 'fenbu-lab-language'

let language = kept() ?? (navigator.language.startsWith('zh') ? 'zh-CN' : 'en')

export function words() {
  return WORDS[language]
}

export function setLanguage(next) {
  language = next
  try {
    localStorage.setItem(KEPT, next)
  } catch {
    // Without storage the choice lasts as long as the page.
  }
}

/** Translates the static page. `data-name` gives icon buttons their accessible names. */
export function translatePage() {
  document.documentElement.lang = language
  document.title = `${words().title} · fenbu`
  for (const node of document.querySelectorAll('[data-word]')) change(node, {}, words()[node.dataset.word])
  for (const node of document.querySelectorAll('[data-name]')) {
    const name = words()[node.dataset.name]
    change(node, { 'aria-label': name, title: name })
  }
  for (const node of document.querySelectorAll('[data-language]'))
    change(node, { 'aria-pressed': String(node.dataset.language === language) })
}

function kept() {
  try {
    const language = localStorage.getItem(KEPT)
    return language in WORDS ? language : undefined
  } catch {
    return undefined
  }
}
