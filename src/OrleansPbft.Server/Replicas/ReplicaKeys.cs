using OrleansPbft.Node;
using OrleansPbft.Security;

namespace OrleansPbft.Server;

/// <summary>The keys of one replica, in the forms that its two machines need to authenticate messages.</summary>
/// <param name="Signer">Signs what the replica sends.</param>
/// <param name="Sessions">Makes and checks MACs; null to sign everything.</param>
/// <param name="FaultSigner">Signs false messages when the replica is made faulty.</param>
internal sealed record ReplicaKeys(ReplicaSigner Signer, SessionKeys? Sessions, IFaultSigner FaultSigner);
