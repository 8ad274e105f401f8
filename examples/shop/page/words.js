import { WORDS } from './dictionary.js'

const STORAGE_KEY = 'fenbu-shop-language'

let language = chosen() ?? (document.documentElement.lang === 'zh-CN' ? 'zh-CN' : 'en')

/** Returns the labels of the current language. */
export function words() {
  return WORDS[language]
}

export function currentLanguage() {
  return language
}

export function setLanguage(next) {
  language = next
  try {
    localStorage.setItem(STORAGE_KEY, next)
  } catch {
    // Without local storage, the choice lasts until the next reload.
  }
  translatePage()
}

/** Translates the static labels of the HTML. */
export function translatePage() {
  document.documentElement.lang = language
  document.title = `${words().title} · fenbu`
  for (const node of document.querySelectorAll('[data-word]')) {
    node.textContent = words()[node.dataset.word]
  }
  for (const button of document.querySelectorAll('[data-language]')) {
    button.setAttribute('aria-pressed', String(button.dataset.language === language))
  }
}

function chosen() {
  try {
    const kept = localStorage.getItem(STORAGE_KEY)
    return kept !== null && kept in WORDS ? kept : undefined
  } catch {
    return undefined
  }
}
