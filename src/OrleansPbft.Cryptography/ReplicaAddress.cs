using System.Diagnostics.CodeAnalysis;
using System.Globalization;

namespace OrleansPbft.Cryptography;

/// <summary>Where a replica of a federation listens for its peers and for clients.</summary>
/// <param name="Host">A host name or an IP address. An IPv6 address has no brackets here.</param>
/// <param name="Port">1 to 65535.</param>
internal readonly record struct ReplicaAddress(string Host, int Port)
{
    /// <summary>The longest host name.</summary>
    private const int MaxHostLength = 253;

    /// <summary>
    /// Reads what <see cref="ToString"/> writes, for example <c>host:port</c>, <c>192.0.2.1:7000</c> or
    /// <c>[2001:db8::1]:7000</c>.
    /// </summary>
    public static bool TryParse([NotNullWhen(true)] string? text, out ReplicaAddress address)
    {
        address = default;
        var colon = text?.LastIndexOf(':') ?? -1;
        if (colon < 1 || colon > MaxHostLength + 2)
            return false;
        var host = text![..colon];
        if (
            !int.TryParse(text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port)
            || port is < 1 or > 65_535
        )
            return false;
        var isBracketed = host.StartsWith('[') && host.EndsWith(']');
        if (isBracketed)
            host = host[1..^1];
        var kind = Uri.CheckHostName(host);
        if (kind == UriHostNameType.Unknown || isBracketed != (kind == UriHostNameType.IPv6))
            return false;
        address = new(host, port);
        return true;
    }

    /// <summary>The address as cluster files have it.</summary>
    public override string ToString() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{(Host.Contains(':', StringComparison.Ordinal) ? $"[{Host}]" : Host)}:{Port}"
        );
}
