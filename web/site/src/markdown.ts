// Edits of Markdown text that leave its code as it is.

const FENCED_BLOCK = /^[ >]*(?<fence>`{3,}|~{3,})[^`\n]*\n[\s\S]*?^[ >]*\k<fence>$/
const CODE_SPAN = /(?<ticks>`+)(?!`)(?:(?!\n\n)[\s\S])+?(?<!`)\k<ticks>(?!`)/
const ESCAPED_CHARACTER = /\\./

/** The target of an inline link, an image or a link definition. */
const TARGET = /(?<=\]\(|^\[[^\]\n]+\]: )[^\s)]+/

/** A `<` that begins no comment, no autolink and none of the elements that a page may use. */
const LITERAL_BRACKET = /<(?!!--|https?:|\/?(?:a|b|br|details|kbd|sub|summary|sup)[\s/>])/

export function rewriteTargets(markdown: string, rewrite: (target: string) => string): string {
  return replaceInProse(markdown, TARGET, rewrite)
}

/** Keeps Vue from reading text such as `<T>` as a component. */
export function escapeBrackets(markdown: string): string {
  return replaceInProse(markdown, LITERAL_BRACKET, () => '\\<')
}

/** Links each image that stands alone to its file, so that a reader on a phone can enlarge it. */
export function linkImages(markdown: string): string {
  return replaceInProse(
    markdown,
    /^!\[[^\]]*\]\([^)]+\)$/,
    (image) => `[${image}${image.slice(image.indexOf(']('))}`,
  )
}

/** Removes the line that links to the other language, for which the site has a menu. */
export function withoutLanguageLink(markdown: string): string {
  return markdown.replace(/^\[(English|中文|简体中文)\]\([^)]+\)\n/m, '')
}

/** Makes each row of the error tables a section, so that a search for a code leads to that code. */
export function errorsAsSections(markdown: string): string {
  return markdown
    .replace(/^\| code \| outcome \|.*\n.*\n/gm, '')
    .replace(/^\| `([A-Z\d_]+)` \| (.*?) \| (.*?) \| (.*) \|$/gm, (_, code, outcome, cause, remedy) =>
      `### ${code}\n\n${cause} Outcome: ${outcome}.\n\n${remedy}\n`.replaceAll('\\|', '|'),
    )
}

/** A page that shows a text in one code block. */
export function listing(title: string, text: string, syntax: string): string {
  let fence = '```'
  while (text.includes(fence)) fence += '`'
  return `# \`${title}\`\n\n${fence}${syntax}\n${text.trimEnd()}\n${fence}\n`
}

function replaceInProse(markdown: string, pattern: RegExp, replace: (match: string) => string): string {
  const skipped = [FENCED_BLOCK, ESCAPED_CHARACTER, CODE_SPAN].map(({ source }) => source).join('|')
  return markdown.replace(new RegExp(`(${skipped})|${pattern.source}`, 'gm'), (match, code?: string) =>
    code === undefined ? replace(match) : match,
  )
}

/**
 * Makes a home page of a README. A reader of the site has no clone yet, so the first commands and the paragraph that
 * introduces them move to the section that explains the install.
 */
export function asHomePage(readme: string): string {
  const [introduction = '', ...sections] = readme.split(/^(?=## )/m)
  const commands = /^.+\n\n```sh\n[^`]*```\n\n/m.exec(introduction)?.[0]
  const install = sections.findIndex((section) => section.includes('npm pack'))
  if (commands === undefined || install === -1) return readme

  const extended = sections.map((section, at) => (at === install ? section + commands : section))
  return introduction.replace(commands, '') + extended.join('')
}
