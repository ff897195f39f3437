// What a status says about the members and their majority.

const SILENT_MS = 3000;

// A frozen node keeps its connections. Only the leader notices its silence.
export const isUp = (status, member) => member.id === status.node || (member.connected && !(member.contact_ms > SILENT_MS));

// Counts the voters, without the one named `without`. `spare` of them may still fail; below 0 there is no quorum.
export function quorum(status, without) {
  const voters = status.members.filter((member) => member.role === "voter" && member.id !== without);
  const up = voters.filter((member) => isUp(status, member)).length, needed = Math.floor(voters.length / 2) + 1;
  return { voters: voters.length, up, needed, spare: up - needed };
}
