// What is compared: the stacks and the calls.

/** In the order of the table; `packages`: what is installed for it. */
export const STACKS = {
  raw: { label: 'raw TCP frames', packages: [] },
  fenbu: { label: 'fenbu', packages: [] },
  tls: { label: 'fenbu over TLS', packages: [] },
  'grpc-js': { label: 'grpc-js', packages: ['@grpc/grpc-js', '@grpc/proto-loader'] },
  moleculer: { label: 'Moleculer, TCP', packages: ['moleculer', 'cbor-x'] },
  nestjs: {
    label: 'NestJS, TCP',
    packages: ['@nestjs/microservices', '@nestjs/core', '@nestjs/common', 'rxjs', 'reflect-metadata'],
  },
  http: { label: 'HTTP/1.1, JSON', packages: ['undici'] },
}

export const SMALL = 'HHKB键盘'
export const CASES = {
  small64: { label: 'small object, 64 in flight', text: SMALL, inFlight: 64 },
  text64: { label: 'text of 1 KiB, 64 in flight', text: 'x'.repeat(1024), inFlight: 64 },
  small1: { label: 'small object, 1 in flight', text: SMALL, inFlight: 1 },
  text1: { label: 'text of 1 KiB, 1 in flight', text: 'x'.repeat(1024), inFlight: 1 },
}
