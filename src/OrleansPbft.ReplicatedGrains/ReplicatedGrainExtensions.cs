namespace OrleansPbft;

/// <summary>Gets references through which a client calls replicated grains.</summary>
/// <remarks>
/// A call throws what the grain threw, with its type, message and fields, if this program has that type. Any other
/// failure is a <see cref="PbftException"/>.
/// </remarks>
public static class ReplicatedGrainExtensions
{
    /// <summary>Gets a replicated grain.</summary>
    /// <param name="client">The client that signs the calls. The grain sees it as the caller.</param>
    /// <param name="key">The grain's key.</param>
    /// <returns>A reference to the grain. Nothing is sent until a method is called.</returns>
    /// <exception cref="ArgumentNullException">The client or the key is null.</exception>
    /// <typeparam name="TGrain">The grain's interface.</typeparam>
    /// <example>
    /// <code>
    /// var account = client.GetGrain&lt;IAccount&gt;("alice");
    /// await account.Deposit(100);
    /// Console.WriteLine(await account.GetBalance());
    /// </code>
    /// </example>
    public static TGrain GetGrain<TGrain>(this IPbftClient client, string key)
        where TGrain : class, IReplicatedGrain => (TGrain)client.GetGrainFactory().GetGrain(typeof(TGrain), key);

    /// <summary>Gets a replicated grain whose key is a number.</summary>
    /// <returns>A reference to the grain. Nothing is sent until a method is called.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="client"/> is null.</exception>
    public static TGrain GetGrain<TGrain>(this IPbftClient client, long key)
        where TGrain : class, IReplicatedGrain, IGrainWithIntegerKey => client.GetGrainFactory().GetGrain<TGrain>(key);

    /// <inheritdoc cref="GrainKey(char, string?)"/>
    /// <returns>Nothing.</returns>
    [Obsolete(GrainKey.NoChar, error: true)]
    public static TGrain GetGrain<TGrain>(this IPbftClient client, char key)
        where TGrain : class, IReplicatedGrain => throw new NotSupportedException(GrainKey.NoChar);

    /// <summary>Gets a replicated grain whose key is a Guid.</summary>
    /// <returns>A reference to the grain. Nothing is sent until a method is called.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="client"/> is null.</exception>
    public static TGrain GetGrain<TGrain>(this IPbftClient client, Guid key)
        where TGrain : class, IReplicatedGrain, IGrainWithGuidKey => client.GetGrainFactory().GetGrain<TGrain>(key);

    /// <summary>
    /// Gets an <see cref="IGrainFactory"/> for replicated grains with any kind of key, so that code written for that
    /// interface works without an Orleans client.
    /// </summary>
    /// <param name="client">The client that signs the calls.</param>
    /// <param name="log">
    /// Receives an error when the client's grain observers have missed calls. Without a logger, the next grain call
    /// that passes an observer throws that error instead.
    /// </param>
    /// <returns>A factory whose references send their calls through <paramref name="client"/>.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="client"/> is null.</exception>
    public static IGrainFactory GetGrainFactory(this IPbftClient client, ILogger? log = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        return new ClientGrainFactory(client) { Log = log is null ? null : new EscapingLogger(log) };
    }

    /// <summary>Gets the streams of replicated grains, to subscribe to them (see <c>pbft docs events</c>).</summary>
    /// <remarks>The classes that publish must allow this client to read <see cref="GrainData.Events"/>.</remarks>
    /// <returns>A provider for subscribing. Only replicated grains can publish to its streams.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="client"/> is null.</exception>
    public static IStreamProvider GetStreamProvider(this IPbftClient client)
    {
        ArgumentNullException.ThrowIfNull(client);
        return new ClientStreamProvider(() => Task.FromResult(client), services: null);
    }

    /// <summary>
    /// Gives a call an id, so that it can be repeated safely:
    /// <c>grains.GetGrain&lt;IAccount&gt;("alice").WithCallId("invoice-4711").Deposit(100)</c>.
    /// </summary>
    /// <remarks>
    /// The outcome is stored for a day by default. A repetition does not run, but returns the first result or throws
    /// the first exception, so a new try after a failure needs a new id. If an attempt gets no final answer, the call
    /// is repeated up to three times within a minute, and then throws a <see cref="PbftOutcomeUnknownException"/>. A
    /// different call with that id throws a <see cref="PbftCallIdConflictException"/>. Every call through the returned
    /// reference carries the id, so get a new reference for each call. See <c>pbft docs retries</c>.
    /// </remarks>
    /// <param name="grain">
    /// A reference from Orleans, from a client or from a <c>ReplicatedGrainTester</c>. This reference is not modified.
    /// </param>
    /// <param name="callId">
    /// An idempotency key of 1 to 200 characters.
    /// An id is scoped to the key that signs the call. For a reference from Orleans that is the application's key from
    /// <c>AddPbftClient</c>, or else the silo's key. Ids are refused if another silo
    /// could sign a retry with another key, in calls between replicated grains, and in read-only calls.
    /// </param>
    /// <typeparam name="TGrain">The grain's interface.</typeparam>
    /// <returns>A new reference to the same grain, whose calls carry the id.</returns>
    /// <exception cref="ArgumentNullException">The grain or the id is null.</exception>
    /// <exception cref="NotSupportedException">
    /// The reference belongs to an Orleans client without <c>AddPbftSerializer</c>, or is not a grain reference.
    /// </exception>
    public static TGrain WithCallId<TGrain>(this TGrain grain, string callId)
        where TGrain : class, IReplicatedGrain
    {
        ArgumentNullException.ThrowIfNull(grain);
        ArgumentNullException.ThrowIfNull(callId);
        var proxy = grain switch
        {
            GrainProxy own => own,
            OrleansReference reference => reference.ToProxy(),
            _ => throw new NotSupportedException(
                $"This {grain.GetType().Name} cannot send a call id. Get a reference from GetGrain. {OrleansReferences.Advice}"
            ),
        };
        return (TGrain)(object)proxy.With(callId);
    }
}
