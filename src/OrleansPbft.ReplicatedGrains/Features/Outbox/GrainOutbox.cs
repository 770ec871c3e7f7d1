namespace OrleansPbft;

/// <summary>
/// A request from a grain to a member of the cluster, of up to 16 KiB. The handler is chosen by the <c>[Alias]</c> of
/// the request's class, or else by the full name of that class.
/// </summary>
/// <typeparam name="TAnswer">The type of the member's answer, which is also limited to 16 KiB.</typeparam>
[SuppressMessage("Design", "CA1040", Justification = "It names the type of the answer.")]
public interface IOutboxRequest<TAnswer>;

/// <summary>Thrown by a member's handler to refuse a request permanently. After any other exception, the handler is retried.</summary>
/// <param name="message">The reason that the grain receives, up to 4,000 characters.</param>
public sealed class OutboxRefusedException(string message) : Exception(message);

/// <summary>
/// The <em>outbox</em> lets a grain ask the cluster's members to act in the outside world, for example to call a web
/// service (see <c>pbft docs outbox</c>).
/// </summary>
/// <remarks>
/// A request is stored together with the other changes of the grain call, and is discarded if that call fails. Once the
/// request is stored, the member's handler runs at least once.
/// </remarks>
public sealed class GrainOutbox
{
    private readonly GrainActivation _grain;

    internal GrainOutbox(GrainActivation grain) => _grain = grain;

    /// <summary>The names of the members. In a local cluster they are <c>replica-0</c> and so on.</summary>
    public IReadOnlyList<string> Members => _grain.RequireOpen().Transaction.Members.Names;

    /// <summary>Sends a request to one member. No other member checks the answer, so a faulty member can lie.</summary>
    /// <param name="member">One of <see cref="Members"/>.</param>
    /// <param name="request">The request for the member's handler, of up to 16 KiB.</param>
    /// <param name="callback">
    /// Receives the outcome. It is stored by name, so it must be an instance method of the grain that is not a lambda,
    /// generic or overloaded. A callback that throws is retried with a backoff from 1 s to 1 h.
    /// </param>
    /// <param name="timeout">The positive time after which the request expires, up to ten years; null for no deadline.</param>
    /// <returns>The id of the request, which stays the same when the member tries again.</returns>
    /// <exception cref="OperationRejectedException">
    /// An argument is invalid, 10,000 requests of this class already wait for the member, or the call is read-only.
    /// </exception>
    /// <exception cref="ArgumentNullException">The request or the callback is null.</exception>
    /// <example>
    /// <code>
    /// public sealed record Payment(string To, long Cents) : IOutboxRequest&lt;string&gt;;
    ///
    /// public Task Pay(string to, long cents)
    /// {
    ///     Outbox.Send("alice", new Payment(to, cents), OnPaid, timeout: TimeSpan.FromHours(1));
    ///     return Task.CompletedTask;
    /// }
    ///
    /// private Task OnPaid(OutboxResult&lt;string&gt; result)
    /// {
    ///     _isPaid = result.Status == OutboxStatus.Answered;
    ///     return Task.CompletedTask;
    /// }
    /// </code>
    /// </example>
    public Guid Send<TAnswer>(
        string member,
        IOutboxRequest<TAnswer> request,
        Func<OutboxResult<TAnswer>, Task> callback,
        TimeSpan? timeout = null
    ) =>
        Members.Contains(member)
            ? Add([member], needed: 1, request, callback, timeout)
            : throw new OperationRejectedException(
                $"There is no member '{member}', only: {string.Join(", ", Members)}."
            );

    /// <summary>
    /// Sends a request to the member that owns a domain, whose handler finds the domain in
    /// <see cref="OutboxContext.Domain"/>. Where domains have no members, as in a local cluster or a tester, one member
    /// handles all of them.
    /// </summary>
    /// <param name="domain">A domain, such as <c>bank</c>. In a cluster that lists none, a member's name will also do.</param>
    /// <param name="request">The request for the member's handler, of up to 16 KiB.</param>
    /// <param name="callback">Receives the outcome, as for <see cref="Send{TAnswer}"/>.</param>
    /// <param name="timeout">The positive time after which the request expires, up to ten years; null for no deadline.</param>
    /// <returns>The id of the request, which stays the same when the member tries again.</returns>
    /// <exception cref="OperationRejectedException">
    /// The domain does not exist, its member has left, the <c>FormatVersion</c> is below 3, or as for <see cref="Send{TAnswer}"/>.
    /// </exception>
    /// <exception cref="ArgumentNullException">The domain, the request or the callback is null.</exception>
    public Guid SendToDomain<TAnswer>(
        string domain,
        IOutboxRequest<TAnswer> request,
        Func<OutboxResult<TAnswer>, Task> callback,
        TimeSpan? timeout = null
    ) => Add([MemberOf(domain)], needed: 1, request, callback, timeout, domain);

    /// <summary>Sends a request to all members, and accepts the first answer that f + 1 of them give.</summary>
    /// <param name="request">The request, of up to 16 KiB. Every member handles it, so it should have no side effects.</param>
    /// <param name="callback">
    /// Receives the outcome. It is stored by name, so it must be an instance method of the grain that is not a lambda,
    /// generic or overloaded. A callback that throws is retried with a backoff from 1 s to 1 h.
    /// </param>
    /// <param name="timeout">The positive time after which the request expires, up to ten years.</param>
    /// <returns>The id of the request, which is the same for all members and attempts.</returns>
    /// <exception cref="OperationRejectedException">
    /// An argument is invalid, the call is read-only, or fewer than 2f + 1 members are below their limit of 10,000
    /// waiting requests of this class.
    /// </exception>
    /// <exception cref="ArgumentNullException">The request or the callback is null.</exception>
    public Guid SendToAll<TAnswer>(
        IOutboxRequest<TAnswer> request,
        Func<OutboxResult<TAnswer>, Task> callback,
        TimeSpan timeout
    ) => Add([.. Members], new ClusterSize(Members.Count).WeakQuorum, request, callback, timeout);

    private string MemberOf(string domain)
    {
        ArgumentNullException.ThrowIfNull(domain);
        var transaction = _grain.RequireOpen().Transaction;
        var authority = transaction.RoleAuthority;
        GrainMeter.Charge(GrainPrices.StepsPerLookup + domain.Length);
        if (!transaction.Format.AddressesDomains)
            throw new OperationRejectedException(
                $"{nameof(SendToDomain)} needs FormatVersion 3. See 'pbft docs upgrades upgrade-orleanspbft'."
            );
        if (!authority.HasDomains && Members.Contains(domain))
            return domain;

        // A federation without authorities may have imported names, and no member may get another's requests.
        if (authority.IsEmpty || !transaction.Clients.HasDomain(domain))
            throw new OperationRejectedException(
                $"There is no domain '{FailureText.Shorten(domain, 100)}'. Add it to the role authorities. In a test, sign in with one of its names first."
            );
        var member = authority.Find(domain)?.Member ?? Members[0];
        return Members.Contains(member)
            ? member
            : throw new OperationRejectedException(
                $"The domain {domain} belongs to {member}, which is no member of this cluster."
            );
    }

    private Guid Add<TAnswer>(
        string[] members,
        int needed,
        IOutboxRequest<TAnswer> request,
        Delegate callback,
        TimeSpan? timeout,
        string? domain = null
    )
    {
        ArgumentNullException.ThrowIfNull(request);
        ArgumentNullException.ThrowIfNull(callback);
        var (transaction, type) = (_grain.RequireLoaded().Transaction, request.GetType());
        if (timeout <= TimeSpan.Zero || timeout > Reminder.MaxTime)
            throw new OperationRejectedException($"A request must expire within ten years, not in {timeout}.");
        var name = _grain.Class.Callbacks.NameOf(callback, _grain.Instance);
        if (
            Codecs
                .Walk("The answer", OutboxAnswers.CallbackOf(_grain.Class, name).Answer)
                .FirstOrDefault(static part => part.Codec.Problem is not null) is
            (var path, { } unsupported)
        )
            throw new OperationRejectedException($"{path} {unsupported.Problem}");
        var data = ValueWriter.ToPayload(_grain.Class.Codecs.Of(type), request, "The request");
        foreach (var member in members)
            transaction.ChangeWork(member.Length);
        transaction.UseSchema(_grain.Class, MessageSlot.OfEvent(type));
        transaction.UseSchema(_grain.Class, new(SchemaKind.Callback, name));
        var id = GrainEnvironment.NewGuid();
        new OutboxStore(transaction.State).Add(
            new(
                id,
                _grain.Path.Name,
                _grain.Path.Key,
                name,
                transaction.Ordered.NextPosition(),
                OutboxHandler.NameOf(type),
                data,
                members,
                needed,
                [],
                transaction.Timestamp.Microseconds,
                timeout is { } time ? transaction.Timestamp.Plus(time).Microseconds : null,
                transaction.Origin
            )
            {
                Class = KnownTypes.NameIfGeneric(type),
                Domain = domain,
            }
        );
        transaction.Ordered.Effects |= OperationEffects.ChangedOutbox;
        return id;
    }
}
