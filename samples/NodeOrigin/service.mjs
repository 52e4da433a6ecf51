// A slow web service that needs a token, and that a Pinyon cluster loads its values from (see cache.json).
//
//   GET /img/ID?w=20&h=10   an image of that size
//   GET /docs/PATH          a JSON document, tagged with its author
//   PUT /authors/ID         renames an author, and purges that author's documents from the cache
//   GET /loads              the number of images and documents that the service has produced

import { hash, timingSafeEqual } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';

const port = 9600;
const cache = 'http://127.0.0.1:9527';
const slowness = 300;

const authors = new Map([['1', 'Ann'], ['2', 'Tom']]);
const documents = new Map([
  ['trees/pine', { title: 'The pine', author: '1' }],
  ['birds/jay', { title: 'The jay', author: '2' }],
]);
let loads = 0;

const routes = [
  { method: 'GET', path: '/img/:id(\\d+)', handle: getImage },
  { method: 'GET', path: '/docs/:path+', handle: getDocument },
  { method: 'PUT', path: '/authors/:id', handle: renameAuthor },
  { method: 'GET', path: '/loads', handle: () => new Response(`${loads}\n`) },
].map(route => ({ ...route, pattern: new URLPattern({ pathname: route.path }) }));

async function getImage({ id }, url) {
  const [width, height] = ['w', 'h'].map(name => Number(url.searchParams.get(name)));
  if (![width, height].every(size => Number.isInteger(size) && size > 0)) return new Response(null, { status: 404 });

  await work();
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}"><text>${id}</text></svg>\n`;
  return new Response(svg, { headers: { 'Content-Type': 'image/svg+xml', 'Cache-Control': 'max-age=86400' } });
}

async function getDocument({ path }) {
  const document = documents.get(path);
  if (!document) return new Response(null, { status: 404 });

  const body = `${JSON.stringify({ title: document.title, author: authors.get(document.author) })}\n`;
  await work();
  const tags = `"author-${document.author}"`;
  return new Response(body, { headers: { 'Content-Type': 'application/json', 'Cache-Groups': tags } });
}

// The data changes first. The purge then also discards a load that has read the old name and is still running.
async function renameAuthor({ id }, url, request) {
  if (!authors.has(id)) return new Response(null, { status: 404 });

  authors.set(id, await text(request));
  const purge = await fetch(`${cache}/v1/groups/docs/invalidate?tag=author-${id}`, { method: 'POST' });
  if (!purge.ok) throw new Error(`The purge failed: ${await purge.text()}`);
  return new Response(null, { status: 204 });
}

async function work() {
  loads++;
  await delay(slowness);
}

// The file is read for each request, so that the token can be replaced while the service runs.
async function isAuthorized(request) {
  const expected = `Bearer ${(await readFile('token', 'utf8')).trim()}`;
  const digest = value => hash('sha256', value, 'buffer');
  return timingSafeEqual(digest(request.headers.authorization ?? ''), digest(expected));
}

async function respond(request) {
  if (!(await isAuthorized(request))) return new Response(null, { status: 401 });

  const url = new URL(request.url, `http://127.0.0.1:${port}`);
  for (const { method, pattern, handle } of routes) {
    const match = request.method === method && pattern.exec(url.href);
    if (match) return handle(match.pathname.groups, url, request);
  }

  return new Response(null, { status: 404 });
}

createServer(async (request, output) => {
  const response = await respond(request).catch(error => {
    console.error(error);
    return new Response(null, { status: 500 });
  });
  output.writeHead(response.status, Object.fromEntries(response.headers)).end(await response.bytes());
}).listen(port, '127.0.0.1', () => console.log(`The service listens on port ${port}.`));
