namespace OrleansPbft.Security;

/// <summary>
/// Turns received envelopes into state machine inputs. Real replicas and clients use <see cref="EnvelopeVerifier"/>,
/// most simulations a cheaper implementation.
/// </summary>
internal interface IEnvelopeVerifier
{
    /// <summary>How large anything on the wire may be.</summary>
    WireLimits Limits { get; }

    /// <summary>Verifies and decodes one envelope. Never throws.</summary>
    /// <param name="envelope">The envelope. It must not change afterwards, because the inputs refer to it.</param>
    /// <param name="inputs">Receives the envelope's messages, or nothing if it is rejected.</param>
    /// <returns>Why it is refused, or <see cref="RejectReason.None"/>.</returns>
    RejectReason TryVerify(ReadOnlyMemory<byte> envelope, ICollection<Input> inputs);
}
