using OrleansPbft.ClientConsole.Tables;

namespace OrleansPbft.ClientConsole;

/// <summary>Shows one method as if it took its secrets in plain, and seals them in each call.</summary>
internal sealed class SealingClient : DelegatingPbftClient
{
    private const int RequestOverheadBytes = 256;

    private readonly IPbftClient _inner;
    private readonly SchemaLine _schema;
    private readonly SealedParameters _parameters;
    private readonly string[] _readers;

    private SealingClient(IPbftClient inner, SchemaLine schema, string[] readers)
        : base(inner) => (_inner, _schema, _parameters, _readers) = (inner, schema, new(schema), readers);

    /// <summary>Returns the client itself if the method takes no sealed value.</summary>
    /// <param name="readers">The domains of --seal-for.</param>
    /// <exception cref="UsageException">Readers are given without need, or are missing.</exception>
    /// <exception cref="PbftSealingException">A reader has no valid key.</exception>
    public static async Task<IPbftClient> ForAsync(
        IPbftClient client,
        string grain,
        MethodContract method,
        string[] readers,
        CancellationToken cancellationToken
    )
    {
        if (!method.TakesSealed)
            return readers is []
                ? client
                : throw new UsageException(
                    $"{grain}.{method} takes no sealed value, so every member would read its arguments. Nothing was sent. Choose another method, or leave out --seal-for."
                );
        foreach (var reader in readers)
            await Sealer.GetKeyAsync(client, reader, cancellationToken);
        return new SealingClient(
            client,
            await new GrainClient(client).GetSchemaAsync(grain, method.Name, cancellationToken),
            readers
        );
    }

    protected override async Task<BundleAnswer> OnSubmitAsync(
        IPbftClient target,
        string? service,
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => await target.SubmitAsync(await SealAsync(operations, cancellationToken), cancellationToken);

    protected override async Task<BundleAnswer> OnQueryAsync(
        IPbftClient target,
        string? service,
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) =>
        GrainCall.Decode(operations[0].Span) is { Grain: "", Call: nameof(GrainCall.GetSchema) }
            ? new(
                [new(ExecutionStatus.Done, ServiceJson.Encode(SealedParameters.Unwrap($"{_schema}")))],
                default,
                default,
                default
            )
            : await target.QueryAsync(await SealAsync(operations, cancellationToken), cancellationToken);

    private async Task<ReadOnlyMemory<byte>[]> SealAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    )
    {
        if (GrainCall.Decode(operations.Single().Span) is not { Grain: not "" } call)
            return [.. operations];
        var isSealing = false;
        try
        {
            var sealedCall = (await _parameters.SealAsync(call, SealAsync)).Encode();
            return
                sealedCall.Length + RequestOverheadBytes
                <= (_inner.Signer.Cluster?.Options.MaxRequestBytes ?? int.MaxValue)
                ? [sealedCall]
                : throw new PbftSealingException(
                    $"Sealed, the call has {sealedCall.Length:N0} bytes, which is more than a request may have. Send less in one call."
                );
        }
        catch (PbftSealingException refusal) when (!isSealing)
        {
            refusal.IsFinal = true; // unlike a reader's key, the arguments were the same in each earlier attempt
            throw;
        }

        async Task<SealedEnvelope> SealAsync(byte[] json, int number)
        {
            if (_readers is [])
                throw new PbftSealingException(
                    $"{call.Grain}.{call.Call} takes a sealed value, and this is a plaintext. Nothing was sent. Name its readers, as in --seal-for bank,shop."
                );
            var (grain, id) = ($"{call.Grain}/{KeyOf(call)}", call.Id is null ? null : $"{call.Id}/{number}");
            isSealing = true;
            var envelope = await Sealer.SealAsync(_inner, json, grain, _readers, id, cancellationToken);
            isSealing = false;
            return envelope;
        }
    }

    private string KeyOf(GrainCall call)
    {
        try
        {
            return _schema.Type is "string" ? call.Key : CellParser.ParseKey(new(call.Key), _schema.Type!);
        }
        catch (FormatException wrong)
        {
            throw new PbftSealingException($"The grain's key {wrong.Message}");
        }
    }
}
