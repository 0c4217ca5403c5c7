// Schemas made by SQL: foreign keys, checks, decimals, bytes, views, and names that need quotes.

import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { accessible, launch, open, undo } from './browser.mjs';
import { Cluster, until } from './cluster.mjs';

const VIEW = 'CREATE VIEW "Big Orders" AS SELECT "unit price" FROM "Order Details" WHERE id = 1';
const SCHEMA = `
  CREATE TABLE "Käufer" (nr INTEGER PRIMARY KEY, "e-mail" TEXT COLLATE NOCASE, since TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP);
  CREATE TABLE products (id INTEGER PRIMARY KEY, maker TEXT, model TEXT, photo BLOB, UNIQUE (maker, model));
  CREATE TABLE "Order Details" (
    id INTEGER PRIMARY KEY, product INT REFERENCES products ON DELETE CASCADE, maker TEXT, model TEXT,
    "unit price" DECIMAL(10,2) DEFAULT 9.9 CONSTRAINT positive CHECK ("unit price" > 0),
    FOREIGN KEY (maker, model) REFERENCES products (maker, model));
  CREATE INDEX expensive ON "Order Details" (product) WHERE "unit price" > 100;
  ${VIEW};
  INSERT INTO products VALUES (1, 'A & <b>', 'x', zeroblob(3000)), (2, 'A & <b>', 'y', NULL), (3, 'C', 'z', NULL);
  INSERT INTO "Order Details" VALUES (1, 1, 'A & <b>', 'y', 12.5), (2, NULL, 'C', NULL, 1), (3, 3, NULL, NULL, 2);`;
const DETAILS = 'tables/Order%20Details';

let cluster;
let browser;
let page;

const sql = (query) => cluster.send('POST', '/v1/sql', { query: `PRAGMA sqlite_types = OFF; ${query}`, write: true });
const visit = (route) => page.goto(`${cluster.address(1)}/#/${route}`);
const cell = (row, column) => page.locator(`tbody tr:nth-child(${row}) td:nth-child(${column})`);
const button = (name) => page.getByRole('button', { name, exact: true });

before(async () => {
  [cluster, browser] = await Promise.all([Cluster.start({ size: 1 }), launch()]);
  await sql(SCHEMA);
  await sql('CREATE TABLE notes (id INTEGER PRIMARY KEY REFERENCES products); INSERT INTO notes VALUES (2)');
  await cluster.send('PATCH', '/v1/tables/notes', { changes: [{ enforce: false }] });
  page = await open(browser, cluster.address(1));
});

afterEach(() => assert.deepEqual(page.faults, []));

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

test('a foreign key links to its parent row, unless it has a null', async () => {
  await visit(DETAILS);
  await cell(1, 2).getByRole('link').waitFor();
  assert.equal(await page.locator('tbody tr:nth-child(2) a').count(), 1, 'only the row id');
  await cell(1, 2).press('Enter');
  await page.waitForURL(/#\/tables\/products\/1$/);
  // The other column of the key is hidden.
  await visit(`${DETAILS}?columns=maker`);
  await cell(1, 2).getByRole('link', { name: 'A & <b>' }).click();
  await page.getByText('1–1 of 1 row').waitFor();
  assert.equal(await cell(1, 3).textContent(), 'y');
  await visit(`${DETAILS}/1`);
  await page.getByRole('link', { name: 'products A & <b>, y' }).first().waitFor();
  await accessible(page, 'a row with foreign keys');
  await visit('tables/notes');
  await cell(1, 1).getByRole('link', { name: 'products 2' }).click();
  await page.waitForURL(/#\/tables\/products\/2$/);
});

test('violations are shown as refusals, and undo restores the rows of a cascade', async () => {
  await visit(DETAILS);
  for (const [column, value, message] of [[2, '77', 'refers to no row'], [5, '-1', 'check constraint "positive"']]) {
    await cell(1, column).press('F2');
    await page.locator('.editor textarea').fill(value);
    await page.keyboard.press('Enter');
    await page.getByRole('alert').getByText(message).waitFor();
    assert.equal(await page.getByRole('dialog').count(), 0);
    await page.keyboard.press('Escape');
    await button('Close this message').click();
  }
  await visit('tables/products/3');
  await button('Delete row').click();
  await button('Undo').waitFor();
  assert.equal((await cluster.get(`/v1/${DETAILS}`)).rows, 2);
  await undo(page);
  await until('the child row', async () => (await cluster.get(`/v1/${DETAILS}`)).rows === 3);
});

test('messages name the key and the rows of a cascade, and a success clears a refusal', async () => {
  await sql(`CREATE TABLE customers (nr INTEGER PRIMARY KEY, credit INT CHECK (credit > 0));
    CREATE TABLE orders (id INTEGER PRIMARY KEY, customer INT REFERENCES customers ON DELETE CASCADE);
    CREATE TABLE mail (id INTEGER PRIMARY KEY, about INT REFERENCES orders ON DELETE SET NULL);
    CREATE TABLE calls (id INTEGER PRIMARY KEY, customer INT REFERENCES customers ON DELETE CASCADE);
    INSERT INTO customers VALUES (2, 5); INSERT INTO orders VALUES (1, 2), (2, 2), (3, NULL);
    INSERT INTO mail VALUES (1, 1); INSERT INTO calls VALUES (1, NULL)`);
  await visit('tables/customers');
  await page.getByRole('columnheader', { name: /credit/ }).waitFor();
  await cell(1, 2).press('F2');
  for (const [value, message] of [['-1', 'nothing was written'], ['7', 'Changed credit of customer 2']]) {
    await page.locator('.editor textarea').fill(value);
    await page.keyboard.press('Enter');
    await page.getByText(message).waitFor();
  }
  assert.equal(await page.getByRole('alert').count(), 0);
  await page.locator('tbody').getByText('✕').click();
  await page.getByText('Deleted customer 2 and 2 orders; changed 1 row of mail', { exact: true }).waitFor();
  await sql('DROP TABLE calls; DROP TABLE mail; DROP TABLE orders; DROP TABLE customers');
});

test('the schema shows constraints, and undo restores a partial index and a name with a space', async () => {
  await visit('tables/Käufer?schema=1');
  for (const text of ['not null, unique, auto', 'nocase', 'default CURRENT_TIMESTAMP', 'primary key (nr)']) await page.getByText(text).waitFor();
  assert.equal(await button('Drop index nr').count(), 0);
  await visit('tables/notes?schema=1');
  await page.getByText('not enforced').waitFor();
  await visit(`${DETAILS}?schema=1`);
  for (const text of ['default 9.90', 'check ("unit price" > 0)', 'references products (id), on delete cascade']) await page.getByText(text).waitFor();
  assert.equal(await page.getByLabel('Type of unit price').inputValue(), 'decimal(10,2)');
  await accessible(page, 'constraints');
  await button('Drop index expensive').click();
  await page.getByText('where "unit price" > 100').waitFor({ state: 'detached' });
  await button('Undo').click();
  await page.getByText('where "unit price" > 100').waitFor();
  // A column that a view names cannot be renamed.
  await sql('DROP VIEW "Big Orders"');
  await page.getByLabel('Name of unit price').fill('price');
  await page.keyboard.press('Enter');
  await page.getByLabel('Name of price').waitFor();
  await button('Undo').click();
  await page.getByLabel('Name of unit price').waitFor();
  await sql(VIEW);
});

test('decimals and bytes are declared, shown and edited exactly', async () => {
  await visit('tables/products');
  await cell(1, 4).getByText('3.0 KB').dblclick();
  await page.locator('.editor textarea').fill('AP8A\n/w==');
  await page.keyboard.press('Enter');
  await cell(1, 4).getByText('4 bytes').waitFor();
  assert.equal((await cluster.get('/v1/tables/products/rows/1')).data.photo, 'AP8A/w==');
  await visit('tables/products?schema=1');
  await button('Add a column').click();
  await page.getByLabel('Name', { exact: true }).fill('weight');
  await page.getByLabel('Type', { exact: true }).selectOption('decimal(p,s)');
  await page.getByLabel('places').fill('3');
  await button('Add to the table').click();
  await page.getByLabel('Name of weight').waitFor();
  await visit('tables/products');
  await cell(1, 5).dblclick();
  await page.keyboard.type('1.5');
  await page.keyboard.press('Enter');
  await cell(1, 5).and(page.locator('.number')).getByText('1.500').waitFor();
});

test('a new row gets its number and time if their fields are empty', async () => {
  await visit('tables/Käufer');
  await button('New row').click();
  await page.getByPlaceholder('the next number').fill('5');
  await page.getByLabel(/^nr/).fill('');
  await button('Add row').click();
  await cell(1, 1).getByText('1', { exact: true }).waitFor();
});

test('names with spaces work in filters, commands, views, completion and rights', async () => {
  await visit(DETAILS);
  await page.getByRole('combobox', { name: 'Filter' }).fill('id<3 unit price > 2');
  await page.keyboard.press('Enter');
  await page.getByText('1–1 of 1 row').waitFor();
  assert.deepEqual(await page.getByTitle('Change this filter').allTextContents(), ['id.lt=3', 'unit price.gt=2']);
  assert.equal(await page.getByTitle("> 'Order Details.csv'").count(), 2);
  await visit('tables');
  await page.getByRole('link', { name: 'Big Orders' }).click();
  await page.getByRole('button', { name: /^Run/ }).click();
  await page.getByRole('cell', { name: '12.50' }).waitFor();
  const query = page.getByRole('textbox', { name: 'Query' });
  await query.fill('SELECT * FROM "Ord');
  await page.getByRole('button', { name: 'Order Details' }).click();
  assert.equal(await query.inputValue(), 'SELECT * FROM "Order Details" ');
  await cluster.send('PUT', '/v1/users/clerk', { rights: ['read:Order Details'] });
  await visit('access');
  const rights = page.getByLabel('Rights of clerk');
  await rights.fill(`${await rights.inputValue()} monitor`);
  await rights.press('Enter');
  await page.getByText('clerk may').waitFor();
  assert.deepEqual((await cluster.get('/v1/users')).users[0].rights.sort(), ['monitor', 'read:Order Details']);
});
