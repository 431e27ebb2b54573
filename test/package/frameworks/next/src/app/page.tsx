import { getConfig } from '../doozer';

export default async function Page() {
  return <p>{(await getConfig()).value.greeting}</p>;
}
