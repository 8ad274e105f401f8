/**
 * Adds the remedy to the message of an error about something that this process may have opened or defined
 * twice. The usual cause is a development server that evaluates a module again after an edit.
 */
export function withReloadAdvice(message: string): string {
  return `${message}. If a development server reloads your module, run this setup once and keep its results on globalThis`
}
