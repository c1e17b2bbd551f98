/** What an operator does if a cluster refuses to create a topic. */
export const CREATION_RIGHTS = 'name a layoutToken of a tenant admin, or set createTopics to false';
