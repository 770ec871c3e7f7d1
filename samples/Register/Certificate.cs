using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

namespace Register;

/// <summary>A certificate for a part. Its key is the part's serial number.</summary>
public interface ICertificate : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Certifies the part. Whoever does so is its issuer.</summary>
    [AllowAnonymous]
    Task<Entry> Issue(string part, DateOnly validUntil);

    /// <summary>Ends the certificate. Only its issuer can do that.</summary>
    [AllowAnonymous]
    Task<Entry> Revoke(string reason);

    /// <summary>Shows the certificate; null if there is none.</summary>
    [AllowAnonymous, ReadOnly]
    Task<Entry?> Show();
}

/// <summary>What the register says about a part.</summary>
/// <param name="Part">What it is.</param>
/// <param name="Issuer">The key of the issuer.</param>
/// <param name="IssuedAt">When the replicas agreed on it.</param>
/// <param name="ValidUntil">Its last day.</param>
/// <param name="Revoked">Why it is no longer valid; null if it is.</param>
[GenerateSerializer]
public sealed record Entry(
    string Part,
    string Issuer,
    DateTimeOffset IssuedAt,
    DateOnly ValidUntil,
    string? Revoked = null
);

/// <summary>The replicated state of a certificate.</summary>
public sealed class CertificateState
{
    /// <summary>The entry; null if there is none.</summary>
    public Entry? Entry { get; set; }
}

/// <inheritdoc cref="ICertificate"/>
[KeepHistory]
[AllowRead(GrainData.Keys | GrainData.Events | GrainData.History)]
public sealed class Certificate : ReplicatedGrain<CertificateState>, ICertificate
{
    /// <summary>Lets everybody find the certificates that expire in some period. Revoked ones are not listed.</summary>
    [Indexed, AllowRead(GrainData.Keys)]
    public DateOnly? ValidUntil => State.Entry is { Revoked: null } entry ? entry.ValidUntil : null;

    /// <inheritdoc/>
    public Task<Entry> Issue(string part, DateOnly validUntil)
    {
        if (State.Entry is { Revoked: null })
            throw new InvalidOperationException($"{Key} has a certificate already.");
        State.Entry = new(part, $"{Caller}", Now, validUntil);
        Publish(State.Entry);
        return Task.FromResult(State.Entry);
    }

    /// <inheritdoc/>
    public Task<Entry> Revoke(string reason)
    {
        if (State.Entry?.Issuer != $"{Caller}")
            throw new InvalidOperationException($"Only the issuer can revoke the certificate of {Key}.");
        State.Entry = State.Entry with { Revoked = reason };
        Publish(State.Entry);
        return Task.FromResult(State.Entry);
    }

    /// <inheritdoc/>
    public Task<Entry?> Show() => Task.FromResult(State.Entry);
}
