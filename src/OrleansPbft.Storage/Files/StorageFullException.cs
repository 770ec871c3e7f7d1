namespace OrleansPbft.Storage;

/// <summary>
/// There is no room for what was to be written. Part of it may have been written. Writing the same to the same place
/// later loses nothing.
/// </summary>
internal sealed class StorageFullException(string message = "There is no room on the medium.", Exception? cause = null)
    : IOException(message, cause);
