// Package browser tests the web page in Chromium, behind the build tag browser.
//
// SHARDKV_SHOTS names a folder for screenshots. With SHARDKV_PAGE set to the URL
// of a running node, TestScreenshot takes them of that cluster.
package browser
