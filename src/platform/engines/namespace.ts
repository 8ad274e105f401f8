import { invalidEngineUrl } from './engine-url.ts'

const SEGMENT = /^[\w-][\w.-]*$/
const LENGTH_MAX = 200

/** Validates the namespace of a URL, such as `shop/staging`. Returns it without outer slashes; empty if there is none. */
export function namespaceOf(url: string, text = ''): string {
  const namespace = text.replace(/^\/|\/$/g, '')
  if (namespace === '') return ''
  if (namespace.length > LENGTH_MAX || !namespace.split('/').every((segment) => SEGMENT.test(segment)))
    throw invalidEngineUrl(
      url,
      `the namespace is invalid; allowed: up to ${LENGTH_MAX} letters, digits, _, - and ., in segments separated by /`,
    )
  return namespace
}
