namespace OrleansPbft.Node;

/// <summary>
/// Adds up the costs of one received envelope other than the measured processing time. Also decides whether the costs
/// are charged to the sender's share of the replica's time.
/// </summary>
internal struct EnvelopeBill(int envelopeBytes)
{
    /// <summary>
    /// The charge for a request that a client sends to a backup. The backup forwards the request, and the primary
    /// charges the backup for verifying it.
    /// </summary>
    private static readonly TimeSpan CostOfForwarding = TimeSpan.FromMilliseconds(1);

    private int _messages;
    private int _needed;

    /// <summary>The size of the envelope, and of the answers to its sender.</summary>
    public long Bytes { get; private set; } = envelopeBytes;

    /// <summary>What the envelope's requests will cost later, or at other replicas.</summary>
    public TimeSpan Surcharge { get; private set; }

    /// <summary>How many answers to the sender, and reports of ignored messages, the envelope has caused.</summary>
    public int Effects { get; private set; }

    /// <summary>True if the envelope had a read that was answered.</summary>
    public bool HasAnsweredRead { get; private set; }

    /// <summary>True if the envelope had only new PRE-PREPAREs and votes, or parts of the state that this replica asked for.</summary>
    /// <remarks>
    /// Such messages are not charged, because the protocol limits their number. So a correct vote is never throttled,
    /// however busy the cluster is.
    /// </remarks>
    public readonly bool IsFree => _messages > 0 && _needed == _messages;

    /// <summary>Adds the costs of one message of the envelope.</summary>
    /// <param name="effects">
    /// The effects of the step that handled the message. They may include replies to other clients' requests.
    /// </param>
    public void Add(in Input message, in Account payer, ReadOnlySpan<Effect> effects)
    {
        var isNeeded =
            message.Kind is InputKind.PrePrepare or InputKind.Vote or InputKind.Draft or InputKind.Endorsement
            || message.PeerMessage is Chunks { Items.IsEmpty: false };
        var isOfClient = payer.Kind == AccountKind.Client;
        if (!isOfClient && message.Kind == InputKind.Request)
            Surcharge += TimeShares.CostOfOrdering(message.Request);
        foreach (ref readonly var effect in effects)
        {
            switch (effect.Kind)
            {
                case EffectKind.Report
                    when effect.Event.Kind == ProtocolEventKind.Ignored && !IsKept(message, effect.Event):
                    isNeeded = false;
                    Count(0);
                    break;
                case EffectKind.Send when !isOfClient && effect.To == payer.Peer && !effect.IsVote:
                    Count(effect.Message.BodyBytes + effect.Message.Payload.Length);
                    break;
                case EffectKind.Relay when !isOfClient && effect.To == payer.Peer && effect.Request is null:
                    Count(effect.Envelope.Length);
                    break;
                case EffectKind.Reply when isOfClient && effect.ReplyMessage.Request.Client == payer.Client:
                    Count(effect.ReplyMessage.BodyBytes);
                    if (effect.ReplyMessage.Status == ReplyStatus.NotPrimary)
                        Surcharge += CostOfForwarding;
                    break;
                case EffectKind.AnswerRead when isOfClient && effect.ReadReplyMessage.Client == payer.Client:
                    Count(effect.ReadReplyMessage.BodyBytes);
                    HasAnsweredRead = true;
                    break;
            }
        }

        _messages++;
        _needed += isNeeded ? 1 : 0;
    }

    /// <summary>
    /// True if the replica stored a sequence number's first PRE-PREPARE, but did not vote for it. The sender is not
    /// charged, because a correct peer may have forwarded that message from a faulty primary.
    /// </summary>
    private static bool IsKept(in Input message, in ProtocolEvent ignored) =>
        message.Kind == InputKind.PrePrepare
        && ignored.IgnoreReason is IgnoreReason.UnauthenticatedRequest or IgnoreReason.TimestampOutOfBounds;

    private void Count(int bytes) => (Effects, Bytes) = (Effects + 1, Bytes + bytes);
}
