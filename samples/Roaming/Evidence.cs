using Microsoft.AspNetCore.Authorization;
using OrleansPbft;

namespace Roaming;

/// <summary>
/// A public grain that keeps an operator's sealed files, because only a public grain can. Its key is the operator's
/// domain. Everybody sees that a file arrives, but not which record it concerns.
/// </summary>
public interface IEvidence : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Keeps an upload from expiring.</summary>
    [Authorize]
    Task Keep(FileReference file);
}

/// <inheritdoc cref="IEvidence"/>
public sealed class Evidence : ReplicatedGrain, IEvidence
{
    /// <inheritdoc/>
    public Task Keep(FileReference file)
    {
        if (CallerDomain != Key)
            throw new UnauthorizedAccessException($"Only {Key} keeps files here.");
        AcceptFile(file);
        return Task.CompletedTask;
    }
}
