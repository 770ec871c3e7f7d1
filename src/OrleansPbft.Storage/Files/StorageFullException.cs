namespace OrleansPbft.Storage;

/// <summary>
/// A write failed because the disk is full. A part of the data may have been written. Repeating the same write later is
/// safe.
/// </summary>
internal sealed class StorageFullException(string message = "The disk is full.", Exception? cause = null)
    : IOException(message, cause);
