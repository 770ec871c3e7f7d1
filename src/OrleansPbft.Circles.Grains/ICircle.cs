using System.ComponentModel;
using Orleans.Concurrency;
using ReadOnlyAttribute = Orleans.Concurrency.ReadOnlyAttribute;

namespace OrleansPbft;

/// <summary>
/// What the cluster keeps of a circle: its queue of sealed calls, its encrypted rows, and its disclosures. The key is
/// the circle's id. Each <see cref="Disclosure"/> is also an event of this grain.
/// </summary>
/// <remarks>The hidden methods serve hosts and guests, and <c>pbft docs circles</c> describes their bytes.</remarks>
public interface ICircle : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Gets a disclosure by its index; null if there is none. Like any read, this can have a receipt.</summary>
    [ReadOnly]
    Task<Disclosure?> GetDisclosure(long index);

    /// <summary>Creates the circle, unless it exists.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    Task Found(byte[] header);

    /// <summary>Queues sealed calls.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    Task<byte[]> Submit(byte[] submission, long after);

    /// <summary>Records a party's vote, and takes the outcome's only part if that vote decides.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), AllowWhenFull]
    Task<byte[]> Confirm(byte[] vote, byte[] part, long after);

    /// <summary>Takes the next part of an agreed outcome.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), AllowWhenFull]
    Task<byte[]> Upload(byte[] part, long after);

    /// <summary>Writes the rows of the next settled part.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), AllowWhenFull]
    Task<byte[]> Apply(long after);

    /// <summary>Records which charter a party wants next.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    Task<byte[]> Approve(byte[] header, long after);

    /// <summary>Sends a disclosure to its subscribers.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), OneWay, GrainsOnly(typeof(ICircle))]
    Task Announce(long index);

    /// <summary>Reads the queue.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ReadOnly]
    Task<byte[]> ReadView(long after, long callsAfter, int half);

    /// <summary>Reads the sealed calls of a waiting entry.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ReadOnly]
    Task<byte[]> ReadCalls(long number, int half);

    /// <summary>Reads what has become of a submission.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ReadOnly]
    Task<byte[]> ReadReport(string id, int half);

    /// <summary>Reads settled parts.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ReadOnly]
    Task<byte[]> ReadLog(long from, int half);

    /// <summary>Reads a page of encrypted rows.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ReadOnly]
    Task<byte[]> ReadRows(string after, int half);

    /// <summary>A long poll, which ends when another participant has changed the queue.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ReadOnly]
    Task Wait(string participant, long signal);
}
