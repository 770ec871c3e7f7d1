namespace OrleansPbft.Server;

/// <summary>Passes an object by reference in a grain call that must not leave its silo.</summary>
/// <remarks>
/// The object is never serialized. So neither another silo nor an Orleans client can make such a call, for example to
/// make this silo's primary propose a batch, or to sign with this silo's key.
/// </remarks>
[GenerateSerializer(IncludePrimaryConstructorParameters = false)]
[Immutable]
[Alias("OrleansPbft.InProcess`1")]
internal sealed class InProcess<T>(T value)
    where T : class
{
    [NonSerialized]
    private readonly T? _value = value;

    /// <exception cref="SiloUnavailableException">The call comes from another process.</exception>
    public T Value =>
        _value
        ?? throw new SiloUnavailableException(
            "This grain call works only within one silo, but has come from another process."
        );
}
