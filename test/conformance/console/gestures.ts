import type { Locator, Page } from 'playwright-core';

// What a user does on a page.

export const click = (page: Page, name: string): Promise<void> =>
  page.getByRole('button', { name, exact: true }).click();
export const fill = (page: Page, label: string, text: string): Promise<void> =>
  page.getByLabel(label, { exact: true }).last().fill(text);
export const see = (where: Page | Locator, text: string | RegExp): Promise<void> =>
  where.getByText(text).first().waitFor();
export const card = (page: Page, name: string): Locator =>
  page.getByRole('region', { name, exact: true });
export const row = (where: Page | Locator, hasText: string): Locator =>
  where.locator('tbody tr', { hasText });

export async function choose(page: Page, of: string, action: string): Promise<void> {
  await click(page, `Actions for ${of}`);
  await click(page, action);
}

export async function confirm(page: Page, done: string): Promise<void> {
  await click(page, 'Confirm');
  await see(page.locator('.toast'), done);
}
