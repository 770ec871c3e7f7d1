using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using OrleansPbft.Core;

namespace OrleansPbft.Services;

/// <summary>
/// Base class for a service that is written as records and one method. Commands come in, results go out, and the state
/// is in a <see cref="ServiceState"/>.
/// </summary>
/// <remarks>
/// <para>Commands and results travel as strict JSON: no unknown members, no comments, at most 32 levels deep. For
/// several kinds of commands, make <typeparamref name="TCommand"/> an abstract record with
/// <see cref="JsonDerivedTypeAttribute"/>s.</para> <para>Keep all state in the <see cref="ServiceState"/> that
/// <see cref="Apply(TCommand, ServiceState, in OperationContext)"/> gets. Then the Merkle root, state transfer and
/// rollback work without further code. Fields of your own class are not replicated, so they must not influence a
/// result. Neither may the clock, randomness, culture or the environment: use the context. An analyzer checks this
/// (docs/guides/determinism.md).</para>
/// </remarks>
/// <typeparam name="TCommand">The commands that clients send.</typeparam>
/// <typeparam name="TResult">The results that they get.</typeparam>
public abstract class StateMachine<TCommand, TResult> : IStateMachine
    where TCommand : notnull
{
    private readonly OrderedStore _store = new();
    private readonly ServiceState _state;

    /// <summary>Starts with an empty state.</summary>
    protected StateMachine() => _state = new(_store);

    /// <inheritdoc/>
    /// <remarks>
    /// By default the name of the class. Change it when commands or state get another format, such as to "Ledger/2".
    /// </remarks>
    public virtual string Name => GetType().Name;

    /// <inheritdoc/>
    public StateTree State => _store.State;

    internal ServiceState Values => _state;

    internal static JsonSerializerOptions Json => ServiceJson.Messages;

    /// <summary>Encodes a command as an operation.</summary>
    /// <exception cref="ArgumentException">
    /// The replicas would read it as something else, such as without a private field.
    /// </exception>
    [SuppressMessage(
        "Design",
        "CA1000",
        Justification = "Called on the service, a class that is not generic: Library.Encode(command)."
    )]
    public static byte[] Encode(TCommand command)
    {
        var json = JsonSerializer.SerializeToUtf8Bytes(command, Json);
        try
        {
            RoundTrip.Require(command, json, Json, "The command");
            return json;
        }
        catch (OperationRejectedException loss)
        {
            throw new ArgumentException(loss.Message, nameof(command), loss);
        }
    }

    /// <summary>Reads a result.</summary>
    /// <exception cref="JsonException">The bytes are not a result of this service.</exception>
    [SuppressMessage(
        "Design",
        "CA1000",
        Justification = "Called on the service, a class that is not generic: Library.Encode(command)."
    )]
    public static TResult? Decode(ReadOnlySpan<byte> result) => JsonSerializer.Deserialize<TResult>(result, Json);

    /// <inheritdoc/>
    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        var command = Read(operation);
        _store.Begin();
        try
        {
            using var scope = ExecutionScope.Enter();
            Write(Apply(command, _state, context), result);
            scope.ThrowIfEscaped();
        }
        catch (Exception failure)
        {
            _store.Rollback();
            OnEnded(failure);
            throw;
        }

        _store.Commit();
        OnEnded(failure: null);
    }

    /// <summary>
    /// The last command was committed, or taken back. Until now, its result could still have been too large.
    /// </summary>
    internal virtual void OnEnded(Exception? failure) { }

    /// <inheritdoc/>
    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) =>
        Query(operation, client: default, result);

    /// <inheritdoc/>
    public void Query(ReadOnlySpan<byte> operation, ClientId client, IBufferWriter<byte> result)
    {
        var command = Read(operation);
        _store.Begin();
        try
        {
            using var scope = ExecutionScope.Enter();
            Write(Query(command, _state, client), result);
            scope.ThrowIfEscaped();
        }
        finally
        {
            _store.Rollback(); // a query must not change the state
        }
    }

    /// <inheritdoc/>
    public virtual bool Restore(StateTree state) => _store.Restore(state);

    /// <summary>
    /// Applies one command. If this throws, its changes are taken back, and every replica returns the same error.
    /// </summary>
    /// <exception cref="OperationRejectedException">
    /// Throw this to refuse a command with a reason for the client.
    /// </exception>
    protected abstract TResult Apply(TCommand command, ServiceState state, in OperationContext context);

    /// <summary>Answers a read-only command. Unless you override this, all of them are refused.</summary>
    /// <remarks>
    /// If the replicas do not agree in time, the command is ordered after all, and
    /// <see cref="Apply(TCommand, ServiceState, in OperationContext)"/> gets it. So that must answer it alike, and
    /// change nothing.
    /// </remarks>
    protected virtual TResult Query(TCommand command, ServiceState state) =>
        throw new OperationRejectedException("This service answers no queries.");

    /// <summary>Answers a read-only command of a client. Override this if the answer depends on who asks.</summary>
    /// <param name="command">The command.</param>
    /// <param name="state">The state, which it must not change.</param>
    /// <param name="client">The client that signed the read.</param>
    protected virtual TResult Query(TCommand command, ServiceState state, ClientId client) => Query(command, state);

    internal static TCommand Read(ReadOnlySpan<byte> operation)
    {
        try
        {
            return JsonSerializer.Deserialize<TCommand>(operation, Json)
                ?? throw new OperationRejectedException("The command is null.");
        }
        catch (Exception problem) when (problem is JsonException or NotSupportedException)
        {
            // The exception's own message may differ between runtimes, but all replicas must return the same.
            throw new OperationRejectedException(
                "The command is not valid JSON for this service. Names begin with a small letter, none may be missing or unknown, and $type comes first."
            );
        }
    }

    internal static void Write(TResult answer, IBufferWriter<byte> result)
    {
        if (answer is JsonElement { ValueKind: not JsonValueKind.Undefined } json)
            (result as OperationResultsBuilder)?.RequireRoom(JsonMarshal.GetRawUtf8Value(json).Length);
        using var writer = new Utf8JsonWriter(result);
        JsonSerializer.Serialize(writer, answer, Json);
        RoundTrip.Require(answer, json: default, Json, "The result");
    }
}
