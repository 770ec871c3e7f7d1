namespace OrleansPbft.Core;

/// <summary>
/// Says for which service of a cluster an operation is: its first byte is 0x80 plus the index of the service. If the
/// cluster has only one service, there is no such byte. A name would be longer, and the cluster's id covers the
/// services' order.
/// </summary>
internal static class ServiceAddress
{
    public const int MaxServices = StateHeader.MaxTables - 1; // one table is that of the sessions

    // No operation of a built-in service begins with such a byte, so an operation without an address is noticed.
    private const byte First = 0x80;

    /// <summary>Addresses an operation to a service.</summary>
    /// <param name="service">The index of the service, from 0.</param>
    public static ReadOnlyMemory<byte> Add(ReadOnlyMemory<byte> operation, int service, int services)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual((uint)service, (uint)services, nameof(service));
        return services == 1 ? operation : (byte[])[(byte)(First + service), .. operation.Span];
    }

    /// <summary>True if an operation is for the service at this index, in a cluster that has several.</summary>
    public static bool IsFor(ReadOnlySpan<byte> operation, int service) =>
        !operation.IsEmpty && operation[0] == First + service;

    /// <summary>Returns an operation as its service gets it.</summary>
    public static ReadOnlyMemory<byte> Remove(ReadOnlyMemory<byte> operation, int services) =>
        services == 1 || operation.IsEmpty ? operation : operation[1..];

    /// <summary>The index of an operation's service in a cluster with several; null if there is none.</summary>
    public static int? Find(ReadOnlySpan<byte> operation, int services) =>
        operation is [>= First and var address, ..] && address - First < services ? address - First : null;

    /// <summary>Takes the address off an operation. Returns the index of the service.</summary>
    /// <exception cref="OperationRejectedException">There is no such service.</exception>
    internal static int Take(ref ReadOnlySpan<byte> operation, int services)
    {
        if (services == 1)
            return 0;
        var service = Find(operation, services) ?? throw BuiltInError.Reject("service-unknown", services);
        operation = operation[1..];
        return service;
    }
}
