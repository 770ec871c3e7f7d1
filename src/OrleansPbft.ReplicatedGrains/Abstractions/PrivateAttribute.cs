namespace OrleansPbft;

/// <summary>
/// Marks the interface of a private grain. Only the hosts of a circle's parties run such a grain, and the cluster orders
/// and stores its calls and data as ciphertext. See <c>pbft docs private-grains</c>.
/// </summary>
/// <remarks>
/// An interface that extends a private one is private too. Private and public grains cannot call each other or share a
/// stream, and a private grain has no outbox. Only the client of a circle can call it.
/// </remarks>
/// <example>
/// <code>
/// [Private]
/// public interface IAgreement : IReplicatedGrain, IGrainWithStringKey
/// {
///     [Authorize(Roles = "billing")] Task Offer(uint centsPerGb);
/// }
/// </code>
/// </example>
[AttributeUsage(AttributeTargets.Interface)]
public sealed class PrivateAttribute : Attribute
{
    /// <summary>True for a private interface, and for whatever extends or implements one.</summary>
    internal static bool IsOn(Type type) =>
        type.GetInterfaces().Append(type).Any(static one => one.IsDefined(typeof(PrivateAttribute), inherit: false));
}
