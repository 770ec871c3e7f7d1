using OrleansPbft.Security;

namespace OrleansPbft.Simulator.Network;

/// <summary>What a replica authenticates and verifies envelopes with, from one start to the next crash.</summary>
/// <param name="Verifier">Verifies what reaches it.</param>
/// <param name="Outgoing">Authenticates and sends its messages.</param>
/// <param name="Sessions">Its session keys; null if there are none.</param>
internal sealed record WireEnd(IEnvelopeVerifier Verifier, IOutgoingEnvelopes Outgoing, SessionKeys? Sessions = null);
